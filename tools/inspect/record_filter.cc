#include "inspect/record_filter.h"

#include <re2/re2.h>

#include <algorithm>
#include <stdexcept>

#include "base/utf8.h"

namespace klamm::tools::inspect {

RecordFilter::RecordFilter(const Search& search) : key_(search.key), text_(search.text) {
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

bool RecordFilter::containsText(const RecordView& record) const {
  return (record.value && containsText(*record.value)) || (record.key && containsText(*record.key)) ||
         std::any_of(record.headers.begin(), record.headers.end(), [this](const Header& header) {
           return containsText(header.key) || (header.value && containsText(asText(*header.value)));
         });
}

bool RecordFilter::containsText(std::string_view field) const {
  if (!textPattern_) return field.find(text_) != std::string_view::npos;
  return re2::RE2::PartialMatch({field.data(), field.size()}, isUtf8(field) ? *textPattern_ : *bytePattern_);
}

}  // namespace klamm::tools::inspect
