#pragma once
// Inserts many rows into the table of orders.sql with one statement. Nothing here knows Klamm.

#include <libpq-fe.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

/// The database works, but refuses a value.
struct BadRow : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// The database cannot be reached.
struct DatabaseDown : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Each column is the text of a PostgreSQL array.
class Rows {
 public:
  void add(std::int32_t partition, std::int64_t offset, std::optional<std::string_view> customer,
           std::optional<std::string_view> cents) {
    append(columns_[0], std::to_string(partition));
    append(columns_[1], std::to_string(offset));
    append(columns_[2], customer);
    append(columns_[3], cents);
  }
  [[nodiscard]] std::string column(std::size_t index) const { return '{' + columns_.at(index) + '}'; }

 private:
  static void append(std::string& column, std::optional<std::string_view> text) {
    if (!column.empty()) column += ',';
    if (!text) {
      column += "NULL";
      return;
    }
    column += '"';
    for (const char letter : *text) {
      if (letter == '"' || letter == '\\') column += '\\';
      column += letter;
    }
    column += '"';
  }

  std::array<std::string, 4> columns_;
};

/// One connection, which is opened when it is needed. Threading: one thread at a time.
class OrdersTable {
 public:
  explicit OrdersTable(std::string database) : database_(std::move(database)) {}

  /// Stores all rows or none. Throws BadRow, DatabaseDown, or std::runtime_error for any other failure.
  void insert(const Rows& rows) {
    if (PQstatus(connection_.get()) != CONNECTION_OK) connect();
    const std::array columns{rows.column(0), rows.column(1), rows.column(2), rows.column(3)};
    const std::array values{columns[0].c_str(), columns[1].c_str(), columns[2].c_str(), columns[3].c_str()};
    const std::unique_ptr<PGresult, decltype(&PQclear)> result(
        PQexecParams(connection_.get(), kInsert, values.size(), nullptr, values.data(), nullptr, nullptr, 0), PQclear);
    if (PQresultStatus(result.get()) == PGRES_COMMAND_OK) return;

    if (PQstatus(connection_.get()) != CONNECTION_OK) throw DatabaseDown(errorText());
    // The class 22 means an invalid value, and 23 a violated constraint.
    const char* code = PQresultErrorField(result.get(), PG_DIAG_SQLSTATE);
    const std::string_view state = code != nullptr ? code : "";
    if (state.starts_with("22") || state.starts_with("23")) throw BadRow(errorText());
    throw std::runtime_error(errorText());
  }

 private:
  static constexpr const char* kInsert =
      "INSERT INTO orders SELECT * FROM unnest($1::integer[], $2::bigint[], $3::text[], $4::integer[]) "
      "ON CONFLICT DO NOTHING";

  void connect() {
    // Without these limits, a handler could wait for a lost server for ever.
    const std::array<const char*, 5> names{"connect_timeout", "tcp_user_timeout", "options", "dbname", nullptr};
    const std::array<const char*, 5> values{"5", "10000", "-c statement_timeout=10s", database_.c_str(), nullptr};
    connection_.reset(PQconnectdbParams(names.data(), values.data(), /*expand_dbname=*/1));
    if (PQstatus(connection_.get()) != CONNECTION_OK) throw DatabaseDown(errorText());
  }

  /// The later lines may quote a row.
  [[nodiscard]] std::string errorText() const {
    const std::string text = PQerrorMessage(connection_.get());
    return text.substr(0, text.find('\n'));
  }

  std::string database_;
  std::unique_ptr<PGconn, decltype(&PQfinish)> connection_{nullptr, PQfinish};
};
