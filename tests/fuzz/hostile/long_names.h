#pragma once
// Requests with long strings around many small elements.

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "support/fixtures/filler.h"

namespace klamm::hostile {

inline constexpr std::size_t kElements = 400;
/// It is a valid group id and transactional id, and even the id of broker 1.
inline const std::string kLongName = std::string(30'000, '0') + "1";

/// What a request refers to. A broker gets further with things that exist.
struct ExistingResources {
  std::string topic = {};
  Uuid topicId = {};
  std::int64_t producerId = 0;
  std::int16_t producerEpoch = 0;
  Buffer batch = {};
};

struct RequestShape {
  std::size_t list = 0;  ///< which list gets kElements, in traversal order; the others get one element
  bool repeats = false;  ///< the elements are equal
  bool isValid = false;  ///< only group ids, transactional ids and resource names are long
  std::int8_t type = 0;  ///< of the resources that settings belong to
};

/// Fills a new request. The strings inside the long list are short, and those outside it are long. Threading: one
/// thread.
class LongNames final : public protocol::test::Filler {
 public:
  LongNames(std::int16_t version, const RequestShape& shape, const ExistingResources& subjects)
      : Filler(version), shape_(shape), subjects_(subjects) {}

  /// Returns the name of the long list, which is empty if the request has too few lists.
  [[nodiscard]] std::string_view listName() const noexcept { return listName_; }
  [[nodiscard]] bool usesType() const noexcept { return usesType_; }

 protected:
  std::int64_t number(const protocol::Field& f, protocol::NumberKind, std::int64_t current) override {
    const std::string_view name = f.name;
    if (!carried(f)) return current;
    if (name.empty() || name == "index" || name == "partition" || name == "partitionIndex") return element_.value_or(0);
    if (name == "rebalanceTimeoutMs") return 100;  // later requests wait for this member
    if (name.ends_with("imeoutMs")) return 10'000;
    if (name.ends_with("roducerId")) return subjects_.producerId;
    if (name.ends_with("roducerEpoch")) return subjects_.producerEpoch;
    usesType_ |= name == "resourceType";
    if (name == "resourceType") return shape_.type;
    if (name == "sessionEpoch") return 0;
    const bool isOne = name == "acks" || name.starts_with("include") || name.ends_with("TypeFilter") ||
                       name == "operation" || name == "permissionType";  // in a filter, 1 matches everything
    return isOne ? 1 : current;
  }
  void float64(const protocol::Field&, double&) override {}
  void uuid(const protocol::Field& f, Uuid& value) override {
    if (carried(f) && f.name == "topicId") value = subjects_.topicId;
  }
  void text(const protocol::Field& f, std::string& value) override {
    if (carried(f)) value = textFor(f.name.empty() ? enclosing_ : f.name);
  }
  void nullableText(const protocol::Field& f, std::optional<std::string>& value) override {
    if (!carried(f)) return;
    value = textFor(f.name);
    if (shape_.isValid && isNullable(f) && f.name != "value" && !isStoredId(f.name)) value.reset();
  }
  void bytes(const protocol::Field&, Buffer&) override {}
  void nullableBytes(const protocol::Field& f, std::optional<Buffer>& value) override {
    if (carried(f)) value = Buffer();
  }
  void records(const protocol::Field& f, std::optional<BufferChain>& value) override {
    if (carried(f)) value = BufferChain(subjects_.batch);
  }
  Presence array(const protocol::Field& f, protocol::MutableArray value, bool) override {
    if (!carried(f)) return Presence::Absent;
    const bool isLong = !element_ && lists_ == shape_.list;
    if (!element_) ++lists_;
    const std::string_view outer = std::exchange(enclosing_, f.name);
    value.assign(isLong ? kElements : 1);
    if (!isLong) value.visit(0, *this);
    for (std::size_t i = 0; isLong && i < kElements; ++i) {
      listName_ = f.name;
      element_ = shape_.repeats ? 0 : static_cast<std::int64_t>(i);
      value.visit(i, *this);
      element_.reset();
    }
    enclosing_ = outer;
    return Presence::Present;
  }

 private:
  [[nodiscard]] static bool isStoredId(std::string_view name) {
    return name.starts_with("groupId") || name.ends_with("ransactionalId") || name == "groupsNames" ||
           name == "resourceName";
  }
  [[nodiscard]] std::string textFor(std::string_view name) const {
    const bool isTopic = name.starts_with("topic") || (name == "name" && enclosing_.find("opic") != name.npos);
    if (shape_.isValid && isTopic) return subjects_.topic;
    if (shape_.isValid && name == "memberId") return "";
    if (element_) return "n" + std::to_string(*element_);
    return shape_.isValid && !isStoredId(name) ? "n" : kLongName;
  }

  RequestShape shape_;
  const ExistingResources& subjects_;
  std::size_t lists_ = 0;
  std::optional<std::int64_t> element_;  ///< set inside the long list
  std::string_view enclosing_;           ///< the innermost list
  std::string_view listName_;
  bool usesType_ = false;
};

}  // namespace klamm::hostile
