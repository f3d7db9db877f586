#include "registry/history.h"

#include <algorithm>

#include "base/check.h"
#include "registry/fields.h"

namespace klamm::registry {

Status History::read(std::string_view record) try {
  const Json json = readObject(record);
  const auto numberOf = [&](const char* name) {
    const std::int32_t number = readInteger(fieldOf(json, name), name, Code::StoreFailed);
    if (number < 1) throw ApiError(Code::StoreFailed, "its id or sequence is not positive");
    return number;
  };
  const std::string action = readText(json, "action", Code::StoreFailed);
  const std::int32_t id = action == "reserve" || action == "register" ? numberOf("id") : 0;
  if (action == "reserve") {
    if (id > reservedId_) KLAMM_TRY(apply_(record));
    reservedId_ = std::max(reservedId_, id);
    topic_.reservedId = std::max(topic_.reservedId, id);
  } else {
    KLAMM_TRY(readChange(static_cast<std::size_t>(numberOf("sequence")), record));
  }
  highestId_ = std::max(highestId_, id);
  // The history includes everything that counts as stored.
  KLAMM_CHECK(topic_.changes <= changes_.size());
  KLAMM_CHECK(topic_.reservedId <= reservedId_ && reservedId_ <= highestId_);
  return {};
} catch (const ApiError& error) {
  return fail(ErrorCode::IllegalState, error.what());
}

Status History::readChange(std::size_t sequence, std::string_view record) {
  // After DeleteRecords, the topic starts with later changes. A copy of the whole history then follows them.
  if (topic_.changes > 0 && sequence > changes_.size() + 1)
    return fail(ErrorCode::IllegalState, "it does not follow the record before it");
  if (sequence <= changes_.size() && changes_[sequence - 1] != record) return fail(ErrorCode::InconsistentTopicId);
  if (sequence == changes_.size() + 1) {
    KLAMM_TRY(apply_(record));
    changes_.emplace_back(record);
  }
  if (sequence == topic_.changes + 1) ++topic_.changes;
  topic_.highestSequence = std::max(topic_.highestSequence, sequence);
  return {};
}

bool History::isStored() const noexcept {
  return topic_.changes == changes_.size() && topic_.reservedId == reservedId_ && !lacksChanges();
}

std::vector<std::string> History::unstored(std::int32_t reservedId) const {
  std::vector<std::string> records;
  if (const std::int32_t id = std::max(reservedId, reservedId_); id > topic_.reservedId)
    records.push_back(textOf({{"action", "reserve"}, {"id", id}}));
  records.insert(records.end(), changes_.begin() + static_cast<std::ptrdiff_t>(topic_.changes), changes_.end());
  return records;
}

}  // namespace klamm::registry
