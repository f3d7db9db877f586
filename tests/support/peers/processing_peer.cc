// A ParallelConsumer whose records say how they fail. README.md describes its input and output.

#include <klamm/parallel_consumer.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>

namespace {

struct Plan {
  std::string letters;
};

class PlanDeserializer final : public klamm::Deserializer<Plan> {
 public:
  Plan deserialize(const klamm::DeserializationContext&, klamm::BytesView bytes) override {
    const std::string_view text = klamm::asText(bytes);
    if (text.find(':') == std::string_view::npos) throw std::invalid_argument("no plan");
    return {std::string(text.substr(0, text.find(':')))};
  }
};

using Processor = klamm::ParallelConsumer<std::string, Plan>;

/// A line of this size never crosses a page of the file, so not even kill -9 can cut it short.
constexpr std::size_t kLineSize = 128;

std::atomic<Processor*> running = nullptr;

void report(std::string_view event, const Processor::Record& record, int attempt) {
  const auto now = std::chrono::system_clock::now().time_since_epoch() / klamm::Millis(1);
  std::ostringstream words;
  words << event << ' ' << record.topic << ' ' << record.key.value_or("-") << ' ' << record.partition << ' '
        << record.offset << ' ' << record.timestamp << ' ' << attempt << ' ' << ::getpid() << ' ' << now;
  std::string line = words.str();
  if (line.size() >= kLineSize) std::abort();
  line.resize(kLineSize, ' ');
  line.back() = '\n';
  if (::write(1, line.data(), line.size()) != std::ssize(line)) std::abort();
}

void handle(const Processor::Record& record, klamm::Attempt& attempt) {
  const std::string& letters = record.value.value().letters;
  const auto index = static_cast<std::size_t>(attempt.number() - 1);
  const char later = letters == "kkk" ? 'k' : '-';  // a failure counts only after another record's success
  const char letter = index < letters.size() ? letters[index] : later;
  report("start", record, attempt.number());
  std::this_thread::sleep_for(klamm::Millis(record.offset * 7 % 20));  // later records often finish first
  report(letter == 'k' || letter == 'r' ? "failed" : "done", record, attempt.number());
  if (letter == 'k') throw std::runtime_error("planned failure");
  if (letter == 'r') attempt.reject("planned rejection");
}

Processor makeProcessor(int count, char** words) {
  klamm::Config config{{"bootstrap.servers", words[1]}, {"group.id", words[3]}, {"auto.offset.reset", "earliest"}};
  klamm::ParallelOptions<std::string, Plan> options{.retry = {.attempts = 3},
                                                    .deadLetterTopic = std::string(words[2]) + "-dlt",
                                                    .valueDeserializer = std::make_shared<PlanDeserializer>()};
  for (int at = 4; at < count; ++at) {
    const std::string word = words[at];
    const std::string key = word.substr(0, word.find('=')), value = word.substr(word.find('=') + 1);
    if (key == "--retry-topic") {
      options.ordering = klamm::Ordering::None;
      options.retry.attempts = 1;
      options.retryTopics.emplace_back(std::stoi(value));
    } else if (key == "--spring-headers") {
      options.springHeaders = true;
    } else if (key == "--max-buffered-bytes") {
      options.maxBufferedBytes = std::stoi(value);
    } else {
      config.set(key, value);
    }
  }
  return Processor(config, std::move(options));
}

}  // namespace

int main(int count, char** words) {
  if (count < 4) {
    std::cerr << "usage: klamm-processing-peer BOOTSTRAP TOPIC GROUP [OPTION...] [KEY=VALUE...]\n";
    return 2;
  }
  try {
    Processor processor = makeProcessor(count, words);
    running = &processor;
    std::signal(SIGTERM, [](int) { running.load()->stop(); });
    processor.run({words[2]}, handle);
    return 0;
  } catch (const std::exception& failure) {
    std::cerr << "klamm-processing-peer: " << failure.what() << '\n';
    return 1;
  }
}
