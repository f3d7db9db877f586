#pragma once
// Messages that a coordinator or the controller stores in a log, looked up by type number.

#include <string>

#include "protocol/api_table.h"
#include "protocol/codec.h"

namespace klamm::tools {

/// The internal topics whose record keys start with a type number. Each numbers its types from 0.
enum class CoordinatorLog { Groups, Transactions, ShareState };

/// Returns the message for a type number, or null. `kind` is CoordinatorKey or CoordinatorValue.
[[nodiscard]] const protocol::MessageInfo* findRecord(CoordinatorLog log, protocol::MessageKind kind,
                                                      std::int16_t type);

/// A stored message whose type is known at run time. Threading: one thread.
class StoredMessage {
 public:
  explicit StoredMessage(const protocol::MessageInfo& info) : info_(info), object_(info.create()) {}
  StoredMessage(const StoredMessage&) = delete;
  StoredMessage& operator=(const StoredMessage&) = delete;
  ~StoredMessage() { info_.destroy(object_); }

  [[nodiscard]] Status read(const Buffer& bytes, std::int16_t version) {
    KLAMM_TRY(protocol::decodeInto({object_, &info_}, bytes, version));
    return {};
  }
  [[nodiscard]] std::string json(std::int16_t version) const { return protocol::toJson({object_, &info_}, version); }

 private:
  const protocol::MessageInfo& info_;
  void* object_;
};

}  // namespace klamm::tools
