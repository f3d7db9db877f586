#include "inspect/record_search.h"

#include <stdexcept>

#include "inspect/topic_reader.h"

namespace klamm::tools::inspect {

/// Threading: one thread at a time.
class RecordSearcher::State : public TopicReader {
 public:
  using TopicReader::TopicReader;
};

// A consumer learns of no new leader while its Metadata request waits at a silent node, so that wait must be short.
RecordSearcher::RecordSearcher(const Config& config)
    : state_(std::make_unique<State>(Config{{"request.timeout.ms", 2500}}.merge(pagingConfig(config)))) {}

RecordSearcher::~RecordSearcher() = default;

Page RecordSearcher::search(const Search& search) {
  const RecordFilter filter(search);
  constexpr int kMaxPatternSize = 400;  // a match cannot be interrupted, and this one takes seconds for a megabyte
  if (filter.patternSize() > kMaxPatternSize)
    throw std::invalid_argument("the pattern is too large: use smaller counts, or klamm tail --grep");
  const auto deadline = std::chrono::steady_clock::now() + search.timeout;
  ReadPlan plan = state_->plan(search, {search.timeout / 4, deadline});
  Page page = state_->readPage(search, filter, plan, {search.timeout / 2, deadline});
  for (const auto& [partition, reason] : plan.failures) {
    page.isComplete = false;
    if (const auto cursor = search.from.find(partition); cursor != search.from.end()) {
      page.first.insert(*cursor);
      page.next.insert(*cursor);
    }
  }
  for (const auto& notes : {plan.failureNotes(), plan.transactionNotes()})
    page.notes.insert(page.notes.end(), notes.begin(), notes.end());
  return page;
}

}  // namespace klamm::tools::inspect
