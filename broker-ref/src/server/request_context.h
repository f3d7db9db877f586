#pragma once
// A request's header and connection information.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "image/acl.h"
#include "net/transport.h"
#include "protocol/api_table.h"

namespace klamm::broker::server {

/// The client's identity. Threading: value type.
struct Principal {
  std::string type = "User";
  std::string name = "ANONYMOUS";
  friend bool operator==(const Principal&, const Principal&) = default;
};

using image::Operation;
using image::ResourceType;

struct RequestContext;

/// Decides what a principal may do. Threading: the loop.
class Authorizer {
 public:
  virtual ~Authorizer() = default;
  /// Returns false while it allows only super users, because it does not know the ACLs yet.
  [[nodiscard]] virtual bool isLoaded() const noexcept { return true; }
  [[nodiscard]] virtual bool allows(const RequestContext& request, Operation operation, ResourceType type,
                                    std::string_view name) const = 0;
  /// Returns whether the operation is allowed on at least one resource of this type, which need not exist.
  [[nodiscard]] virtual bool allowsAny(const RequestContext& request, Operation operation, ResourceType type) const = 0;
  virtual void logDenial(const RequestContext& request, Operation operation, ResourceType type,
                         std::string_view name) const = 0;
};

/// Connection and header of one request. Threading: immutable once the handler is called.
struct RequestContext {
  Principal principal = {};
  std::string listener = {};      ///< name of the listener that accepted the connection
  net::Endpoint remote = {};      ///< numeric address of the client
  net::Endpoint local = {};       ///< the address that the client connected to
  std::string clientId = {};      ///< empty if the client sent null
  std::string softwareName = {};  ///< from ApiVersions v3+; empty until the client sends it
  std::string softwareVersion = {};
  protocol::ApiKey api = {};
  std::int16_t apiVersion = 0;
  std::int32_t correlationId = 0;
  TimePoint received = {};
  std::size_t size = 0;                    ///< bytes of the body
  const Authorizer* authorizer = nullptr;  ///< null allows all
  /// Expires when the connection closes. A function that a handler has stored there is then called on the loop.
  std::weak_ptr<std::function<void()>> whenClosed = {};
  std::weak_ptr<const net::Connection> connection = {};

  /// Returns true if the client has closed its end, which goes unnoticed while a request waits. Makes a system call.
  [[nodiscard]] bool hasClientEnded() const {
    const auto open = connection.lock();
    return open != nullptr && open->hasPeerEnded();
  }

  /// Returns whether the client may perform the operation, and logs a denial. Threading: the loop.
  [[nodiscard]] bool allows(Operation operation, ResourceType type, std::string_view name) const {
    if (holds(operation, type, name)) return true;
    authorizer->logDenial(*this, operation, type, name);
    return false;
  }
  /// Like allows(), but logs nothing. For filtering a list, and for other checks that reject no request.
  [[nodiscard]] bool holds(Operation operation, ResourceType type, std::string_view name) const {
    return authorizer == nullptr || authorizer->allows(*this, operation, type, name);
  }
};

}  // namespace klamm::broker::server
