#include "kafka/stored_records/message.h"

namespace klamm::tools {
namespace {

CoordinatorLog logOf(std::string_view name) {
  if (name.starts_with("ShareSnapshot") || name.starts_with("ShareUpdate")) return CoordinatorLog::ShareState;
  if (name.starts_with("TransactionLog")) return CoordinatorLog::Transactions;
  return CoordinatorLog::Groups;
}

}  // namespace

const protocol::MessageInfo* findRecord(CoordinatorLog log, protocol::MessageKind kind, std::int16_t type) {
  for (const protocol::MessageInfo* info : protocol::allMessages())
    if (info->kind == kind && info->key == type && logOf(info->name) == log) return info;
  return nullptr;
}

}  // namespace klamm::tools
