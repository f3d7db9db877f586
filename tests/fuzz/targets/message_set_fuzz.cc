// Reads the input as messages in formats v0 and v1. Whatever is converted must be a sound batch.

#include "fuzz/targets/fuzz.h"
#include "record/batch.h"
#include "record/message_set.h"

namespace klamm::fuzz {
namespace {

constexpr std::size_t kLimit = std::size_t{1} << 20;

void checkConverted(const record::ConvertedMessages& converted, std::size_t available) {
  const record::BatchHeader& header = converted.header;
  demand(header.sizeInBytes() <= available, "more bytes were converted than there are");
  demand(converted.records.size() <= std::max(kLimit, available), "the records exceed the limit");
  demand(header.baseOffset >= 0 && header.count > 0, "the batch has a negative offset or no records");
  record::RecordReader reader(header, converted.records);
  const auto run = reader.nextRun(0, SIZE_MAX);
  demand(run.count == header.count && reader.status(), "the converted records are damaged or out of order");
}

void checkMessages(BytesView rest, bool checkCrcs) {
  while (record::startsWithMessage(rest)) {
    const auto message = record::readMessage(rest, checkCrcs);
    if (!message) {
      demandTyped(message.error());
      return;
    }
    const auto first = *message;
    if (!first) return;
    const auto converted = record::convertMessages(rest, checkCrcs, kLimit);
    if (!converted) {
      demandTyped(converted.error());
      return;
    }
    checkConverted(*converted, rest.size());
    demand(converted->header.baseOffset <= first->offset && first->offset <= converted->header.lastOffset(),
           "the batch lacks the offset of its first message");
    rest = rest.subspan(converted->header.sizeInBytes());
  }
}

}  // namespace

void run(BytesView input) {
  checkMessages(input, /*checkCrcs=*/true);
  checkMessages(input, /*checkCrcs=*/false);  // the fuzzer would never guess a CRC
}

}  // namespace klamm::fuzz
