#include "kafka/console/console_loop.h"

#include <algorithm>
#include <chrono>

#include "base/clock.h"
#include "base/format.h"
#include "kafka/console/schema_properties.h"

namespace klamm::tools {
namespace {

PropertyMap formatterProperties(const Arguments& arguments) {
  PropertyMap properties = readProperties(arguments, {.file = "formatter-config",
                                                      .deprecatedFile = "",
                                                      .properties = "formatter-property",
                                                      .deprecatedProperties = ""});
  if (arguments.has("property")) {
    say("Option --property is deprecated and will be removed in a future version. Use --formatter-property instead.");
    for (auto& [key, value] : parsePairs(arguments.all("property"))) properties[key] = std::move(value);
  }
  mergeOption(properties, arguments, "key-deserializer", "key.deserializer", "");
  mergeOption(properties, arguments, "value-deserializer", "value.deserializer", "");
  return properties;
}

/// -1 stands for "no limit"; other negative numbers read nothing, as in Kafka's tool.
std::int64_t recordsToRead(const Arguments& arguments) {
  const std::int64_t limit = arguments.int64("max-messages").value_or(-1);
  return limit < -1 ? 0 : limit;
}

}  // namespace

std::optional<std::string> consoleGroupOf(const Arguments& arguments, const PropertyMap& properties) {
  auto group = arguments.text("group");
  const auto set = properties.find("group.id");
  if (set == properties.end() || set->second.empty()) return group;
  if (group && *group != set->second) {
    throw UsageError(formatted(
        "The group ids provided in different places (directly using '--group', via '--command-property', or via "
        "'--command-config') do not match. Detected group ids: '{}', '{}'",
        *group, set->second));
  }
  return set->second;
}

ConsoleLoop::ConsoleLoop(const Arguments& arguments)
    : reportsShutdown_(arguments.has("enable-systest-events")),
      left_(recordsToRead(arguments)),
      timeout_(arguments.int64("timeout-ms").value_or(-1)) {
  const std::string formatterClass = arguments.textOr("formatter", "DefaultMessageFormatter");
  PropertyMap properties = formatterProperties(arguments);
  decoder_ = takeDecoder(formatterClass, properties);
  formatter_ = formatterOf(formatterClass, properties, decoder_.get());
}

int ConsoleLoop::run(Source source) {
  source_ = std::move(source);
  const StopSignal stop(wake, this);
  int code = 0;
  try {
    if (source_.start())
      read(stop);
    else
      code = 1;
  } catch (const WakeupException&) {
  } catch (const KafkaException& error) {
    if (stop.stopped() == 0 || error.error().code() != ErrorCode::Cancelled) reportError(error.what());
    code = 1;
  }
  out_.flush();
  if (!source_.close(stop)) code = 1;
  if (reportsShutdown_) print("shutdown_complete\n");
  say(formatted("Processed a total of {} messages", count_));
  return stop.stopped() != 0 ? stop.exitCode() : code;
}

void ConsoleLoop::wake(void* context) noexcept {
  const auto& loop = *static_cast<ConsoleLoop*>(context);
  loop.source_.wakeup();
  if (loop.decoder_) loop.decoder_->cancel();
}

void ConsoleLoop::read(const StopSignal& stop) {
  constexpr std::int64_t kMaxPollWait = 1000;
  Progress progress("received");
  TimePoint last = std::chrono::steady_clock::now();
  bool printed = false;
  while (stop.stopped() == 0 && left_ != 0 && !out_.failed()) {
    // Print the available records before waiting for more.
    auto records = source_.poll(Millis(0));
    if (records.isEmpty()) {
      out_.flush();
      const TimePoint now = std::chrono::steady_clock::now();
      if (std::exchange(printed, false)) last = now;  // the timeout excludes time blocked on stdout
      const auto quiet = std::chrono::duration_cast<Millis>(now - last).count();
      if (timeout_ >= 0 && quiet >= timeout_) break;
      records = source_.poll(Millis(timeout_ < 0 ? kMaxPollWait : std::min(kMaxPollWait, timeout_ - quiet)));
    }
    if (records.isEmpty()) continue;
    printRecords(records, progress);
    printed = true;
  }
  out_.flush();
  if (out_.failed()) say("Unable to write to standard out, closing consumer.");
}

/// Prints until --max-messages, a failed write or an error. If the schema registry fails, the record may be good, so it
/// does not count as unprintable.
void ConsoleLoop::printRecords(const Records& records, Progress& progress) {
  ends_.clear();
  if (decoder_) decoder_->expectNewRecords();
  Outcome outcome;
  std::exception_ptr failure;
  for (const auto& record : records) {
    if (left_ == 0 || out_.failed() || failure) break;
    progress.add(record.value ? record.value->size() : 0);
    try {
      formatter_(record, out_);
    } catch (const KafkaException& error) {
      if (schemas::isRegistryFailure(error.error())) {
        failure = std::current_exception();
        break;
      }
      outcome.unprintable.insert(ends_.size());
      if (source_.errorAction.empty())
        failure = std::current_exception();
      else
        say(formatted("Error processing message, {} this message: {}", source_.errorAction, error.what()));
    }
    ++count_;
    if (left_ > 0) --left_;
    ends_.push_back(out_.position());
  }
  if (source_.commits) out_.flush();  // the next poll() may commit these records
  while (out_.failed() && !ends_.empty() && ends_.back() > out_.written()) ends_.pop_back();
  outcome.handled = ends_.size();
  source_.onPrinted(records, outcome);
  if (failure) std::rethrow_exception(failure);
}

}  // namespace klamm::tools
