#include "authentication/key_refresher.h"

#include <algorithm>
#include <new>
#include <system_error>
#include <utility>

#include "base/format.h"
#include "base/process.h"

namespace klamm::broker::authentication {

TimePoint KeySchedule::due() const noexcept { return hasUnknownKey_ ? std::min(due_, unknownKeyAllowed_) : due_; }

void KeySchedule::onFetchStarted(TimePoint now) noexcept {
  if (std::exchange(hasUnknownKey_, false)) unknownKeyAllowed_ = now + kUnknownKeyInterval;
}

void KeySchedule::onFetchEnded(TimePoint now, bool succeeded) noexcept {
  failures_ = succeeded ? 0 : failures_ + 1;
  due_ = now + (succeeded ? period_ : retry_.after(failures_));
}

KeyRefresher::KeyRefresher(Source source, Log log)
    : source_(std::move(source)), log_(std::move(log)), schedule_(source_.period, source_.retry, systemClock().now()) {}

Result<std::unique_ptr<KeyRefresher>> KeyRefresher::start(Source source, Log log) {
  std::unique_ptr<KeyRefresher> refresher(new KeyRefresher(std::move(source), std::move(log)));
  if (const Status fetched = refresher->refresh(); !fetched)
    return fail(ErrorCode::InvalidConfig, "cannot load the OAuth keys: " + fetched.error().context());
  try {
    refresher->thread_ = startThread([self = refresher.get()] { self->run(); });
  } catch (const std::system_error& error) {
    return fail(ErrorCode::IoFailed, std::string("cannot start the thread for the OAuth keys: ") + error.what());
  }
  return refresher;
}

KeyRefresher::~KeyRefresher() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  changed_.notifyAll();
  if (thread_.joinable()) thread_.join();
}

std::shared_ptr<const KeySet> KeyRefresher::keys() const {
  const MutexLock lock(mutex_);
  return keys_;
}

void KeyRefresher::onUnknownKey() {
  const MutexLock lock(mutex_);
  schedule_.onUnknownKey();
  changed_.notifyAll();
}

Status KeyRefresher::refresh() try {
  KLAMM_TRY_ASSIGN(std::string text, source_.fetch(stopping_));
  if (!text.empty() && text == text_) return {};
  auto keys = KeySet::parse(text);
  if (!keys) return fail(keys.error().code(), formatted("{}: {}", source_.name, keys.error().context()));
  if ((*keys)->size() == 0) log_.warn("{} has no RSA or EC key for signatures, so no token is valid", source_.name);
  text_ = std::move(text);
  const MutexLock lock(mutex_);
  keys_.swap(*keys);
  return {};
} catch (const std::bad_alloc&) {
  return fail(ErrorCode::NetworkException, "out of memory");
}

bool KeyRefresher::awaitDue() {
  const MutexLock lock(mutex_);
  while (!stopping_ && systemClock().now() < schedule_.due()) {
    const TimePoint due = schedule_.due();
    changed_.waitUntil(mutex_, due, [&]() KLAMM_REQUIRES(mutex_) { return stopping_ || schedule_.due() != due; });
  }
  schedule_.onFetchStarted(systemClock().now());
  return !stopping_;
}

void KeyRefresher::run() {
  for (bool wasFailing = false; awaitDue();) {
    const Status fetched = refresh();
    if (!fetched && !wasFailing && !stopping_)
      log_.warn("cannot refresh the OAuth keys, so the old ones stay in use: {}", fetched.error().context());
    if (fetched && wasFailing) log_.info("refreshed the OAuth keys from {}", source_.name);
    wasFailing = !fetched;
    const MutexLock lock(mutex_);
    schedule_.onFetchEnded(systemClock().now(), fetched.has_value());
  }
}

}  // namespace klamm::broker::authentication
