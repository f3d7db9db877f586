// Describes the two messages to the codec. They are not generated, because the schema must equal Apache Kafka's.
#include "faults/fault_request.h"

#include <string_view>
#include <type_traits>

namespace klamm::broker::faults {
namespace {

// These visit the fields in wire order. A message is const while it is encoded.

struct RequestFields {
  template <class Request, class Visitor>
  static void visit(Request& request, Visitor& visitor) {
    auto task = static_cast<std::int8_t>(request.task);
    visitor.visit({.name = "oneTimeKey"}, request.oneTimeKey);
    visitor.visit({.name = "task"}, task);
    visitor.visit({.name = "commandId"}, request.commandId);
    visitor.visit({.name = "groupId"}, request.groupId);
    visitor.visit({.name = "memberClientId"}, request.memberClientId);
    if constexpr (!std::is_const_v<Request>) request.task = static_cast<Task>(task);
  }
};

struct ResponseFields {
  template <class Response, class Visitor>
  static void visit(Response& response, Visitor& visitor) {
    visitor.visit({.name = "errorCode"}, response.errorCode);
    visitor.visit({.name = "errorMessage"}, response.errorMessage);
    visitor.visit({.name = "leaderEpochSum"}, response.leaderEpochSum);
  }
};

/// Describes a message that has one version and no tagged fields.
template <class Message, class Fields>
struct MessageDescription {
  static void read(const void* message, protocol::ConstVisitor& visitor) {
    Fields::visit(*static_cast<const Message*>(message), visitor);
  }
  static void write(void* message, protocol::Visitor& visitor) {
    Fields::visit(*static_cast<Message*>(message), visitor);
  }
  static void* create() { return new Message(); }
  static void destroy(void* message) { delete static_cast<Message*>(message); }
  static bool equal(const void* a, const void* b) {
    return *static_cast<const Message*>(a) == *static_cast<const Message*>(b);
  }

  static constexpr protocol::StructOps kOps{.read = &read,
                                            .readTagged = nullptr,
                                            .write = &write,
                                            .writeTagged = nullptr,
                                            .unknownTaggedFields = nullptr,
                                            .isDefault = nullptr};

  static constexpr protocol::MessageInfo info(std::string_view name, protocol::MessageKind kind) {
    return {.name = name,
            .kind = kind,
            .key = static_cast<std::int16_t>(Message::kApiKey),
            .versions = {0, 0},
            .flexible = protocol::kNoVersions,
            .ops = &kOps,
            .create = &create,
            .destroy = &destroy,
            .equal = &equal};
  }
};

}  // namespace

constexpr protocol::MessageInfo FaultRequest::kInfo =
    MessageDescription<FaultRequest, RequestFields>::info("FaultRequest", protocol::MessageKind::Request);
constexpr protocol::MessageInfo FaultResponse::kInfo =
    MessageDescription<FaultResponse, ResponseFields>::info("FaultResponse", protocol::MessageKind::Response);

}  // namespace klamm::broker::faults
