#include "inspect/record_filter.h"

#include <re2/re2.h>

#include <algorithm>
#include <stdexcept>

#include "base/utf8.h"
#include "json/json.h"
#include "schemas/decoder.h"

namespace klamm::tools::inspect {

RecordFilter::RecordFilter(const Search& search)
    : until_(search.until),
      key_(search.key),
      text_(search.text),
      decoder_(key_ || !text_.empty() ? search.decoder : nullptr) {
  if (key_) appendJsonText(quotedKey_, *key_);
  if (!search.isPattern || text_.empty()) return;
  re2::RE2::Options options(re2::RE2::Quiet);
  options.set_max_mem(2 << 20);
  textPattern_ = std::make_shared<const re2::RE2>(text_, options);
  if (!textPattern_->ok()) throw std::invalid_argument("invalid pattern: " + textPattern_->error());
  options.set_encoding(re2::RE2::Options::EncodingLatin1);
  bytePattern_ = std::make_shared<const re2::RE2>(text_, options);
  if (!bytePattern_->ok()) bytePattern_ = textPattern_;  // it names a character above \xff
}

int RecordFilter::patternSize() const { return bytePattern_ ? bytePattern_->ProgramSize() : 0; }

bool RecordFilter::decodeAndMatch(const RecordView& record) const {
  if (!text_.empty()) return matches(record, decoder_->decodeRecord(record));
  return matches(record, {.key = decoder_->decode(schemas::RawField::of(record, SerializationRole::Key))});
}

bool RecordFilter::matches(const RecordView& record, const schemas::DecodedRecord& decoded) const {
  const Field key = decoded.key.textOr(record.key);
  return !isTooLate(record) && (!key_ || key == key_ || decoded.key.json == quotedKey_) &&
         (text_.empty() || containsText(key, decoded.value.textOr(record.value), record.headers));
}

bool RecordFilter::containsText(const Field& key, const Field& value, const HeadersView& headers) const {
  return (value && containsText(*value)) || (key && containsText(*key)) ||
         std::any_of(headers.begin(), headers.end(), [this](const Header& header) {
           return containsText(header.key) || (header.value && containsText(asText(*header.value)));
         });
}

bool RecordFilter::containsText(std::string_view field) const {
  if (!textPattern_) return field.find(text_) != std::string_view::npos;
  return re2::RE2::PartialMatch({field.data(), field.size()}, isUtf8(field) ? *textPattern_ : *bytePattern_);
}

}  // namespace klamm::tools::inspect
