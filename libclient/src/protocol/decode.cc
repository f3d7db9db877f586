#include <algorithm>
#include <limits>
#include <utility>

#include "base/bytes.h"
#include "base/utf8.h"
#include "protocol/codec.h"
#include "protocol/decode_limits.h"
#include "protocol/field_path.h"

namespace klamm::protocol {
namespace {

constexpr std::int64_t kNull = -1;

/// Returns the memory that a typical allocator uses for `wanted` bytes.
constexpr std::uint64_t heapBytes(std::uint64_t wanted) noexcept {
  return wanted == 0 ? 0 : std::max<std::uint64_t>(32, (wanted + 23) & ~std::uint64_t{15});
}

/// Decodes a message from untrusted bytes. After the first error, visits do nothing. Threading: one thread.
class Decoder final : public Visitor {
 public:
  Decoder(const MessageInfo& info, const Buffer& frame, std::int16_t version, std::uint64_t maxEntries)
      : info_(info),
        frame_(frame),
        version_(version),
        flexible_(info.flexible.contains(version)),
        begin_(frame.data()),
        at_(frame.data()),
        end_(frame.data() + frame.size()),
        memoryLeft_(memoryAllowed(frame.size())),
        maxEntries_(info.kind == MessageKind::Request ? maxEntries : std::numeric_limits<std::uint64_t>::max()),
        entriesLeft_(maxEntries_) {}

  Result<std::size_t> message(void* object) {
    if (!info_.versions.contains(version_)) {
      return std::unexpected<Error>(
          Error(ErrorCode::UnsupportedVersion, messageName() + ": the version is not supported"));
    }
    body({object, info_.ops});
    if (failed_) return std::unexpected<Error>(std::move(error_));
    return position();
  }

 protected:
  std::int64_t number(const Field& f, NumberKind kind, std::int64_t current) override {
    if (!isNext(f)) return current;
    switch (kind) {
      case NumberKind::Bool:
        return fixed<std::int8_t>(f) != 0 ? 1 : 0;
      case NumberKind::Int8:
        return fixed<std::int8_t>(f);
      case NumberKind::Int16:
        return fixed<std::int16_t>(f);
      case NumberKind::Uint16:
        return fixed<std::uint16_t>(f);
      case NumberKind::Int32:
        return fixed<std::int32_t>(f);
      case NumberKind::Uint32:
        return fixed<std::uint32_t>(f);
      case NumberKind::Int64:
        return fixed<std::int64_t>(f);
      case NumberKind::ErrorCode:
        return static_cast<std::int64_t>(errorFromWire(fixed<std::int16_t>(f)));
    }
    return current;
  }
  void float64(const Field& f, double& value) override {
    if (isNext(f)) value = std::bit_cast<double>(fixed<std::int64_t>(f));
  }
  void uuid(const Field& f, Uuid& value) override {
    if (!isNext(f)) return;
    value.high = static_cast<std::uint64_t>(fixed<std::int64_t>(f));
    value.low = static_cast<std::uint64_t>(fixed<std::int64_t>(f));
  }
  void text(const Field& f, std::string& value) override {
    if (!isNext(f)) return;
    const BytesView view = readBytes(f, textLength(f));
    if (!failed_) assign(f, asText(view), value);
  }
  void nullableText(const Field& f, std::optional<std::string>& value) override {
    if (!isNext(f)) return;
    const std::int64_t length = textLength(f);
    if (length == kNull) {
      value.reset();
      return;
    }
    const BytesView view = readBytes(f, length);
    if (!failed_) assign(f, asText(view), value.emplace());
  }
  void bytes(const Field& f, Buffer& value) override {
    if (isNext(f)) value = slice(f, lengthOf<std::int32_t>(f));
  }
  void nullableBytes(const Field& f, std::optional<Buffer>& value) override {
    if (!isNext(f)) return;
    const std::int64_t length = lengthOf<std::int32_t>(f);
    if (length == kNull) {
      value.reset();
      return;
    }
    value = slice(f, length);
  }
  void records(const Field& f, std::optional<BufferChain>& value) override {
    if (!isNext(f)) return;
    const std::int64_t length = lengthOf<std::int32_t>(f);
    if (length == kNull) {
      value.reset();
      return;
    }
    if (length > 0) charge(f, heapBytes(sizeof(ChainPart)));
    value = BufferChain(slice(f, length));
  }
  Presence array(const Field& f, MutableArray value, bool) override {
    if (!isNext(f)) return Presence::Absent;
    const std::int64_t claimed = lengthOf<std::int32_t>(f);
    if (failed_) return Presence::Absent;
    if (claimed == kNull) return Presence::Null;
    const auto count = static_cast<std::size_t>(claimed);
    if (count > remaining()) {
      setError(f, "claims " + std::to_string(count) + " elements, " + std::to_string(remaining()) + " bytes remain");
      return Presence::Absent;
    }
    if (count > entriesLeft_) {
      setError(f, "lists too many entries: " + std::to_string(maxEntries_) + " are allowed in a request");
      return Presence::Absent;
    }
    entriesLeft_ -= count;
    // Allocate the declared count if it fits the memory budget. Growing would use twice as much.
    if (!charge(f, heapBytes(count * value.ops->elementSize))) return Presence::Absent;
    value.assign(count);
    const TagState outer = std::exchange(tags_, {});
    path_.push(f);
    for (std::size_t i = 0; i < count && !failed_; ++i) {
      path_.setIndex(i);
      value.visit(i, *this);
    }
    path_.pop();
    tags_ = outer;
    return Presence::Present;
  }
  Presence structure(const Field& f, MutableStruct value, bool) override {
    if (!isNext(f)) return Presence::Absent;
    if (f.nullable.contains(version_) && !present(f)) return Presence::Null;
    path_.push(f);
    body(value);
    path_.pop();
    return Presence::Present;
  }

 private:
  /// State while reading one tagged field.
  struct TagState {
    bool reading = false;
    bool found = false;
    std::int64_t wanted = -1;
  };

  [[nodiscard]] std::size_t position() const noexcept { return static_cast<std::size_t>(at_ - begin_); }
  [[nodiscard]] std::size_t remaining() const noexcept { return static_cast<std::size_t>(end_ - at_); }

  /// Returns true if the field's bytes come next in the input.
  [[nodiscard]] bool isNext(const Field& f) {
    if (failed_) return false;
    if (!tags_.reading) return f.versions.contains(version_) && !f.tagged.contains(version_);
    if (f.tag != tags_.wanted) return false;
    if (!f.tagged.contains(version_)) {  // not treated as an unknown tag; Kafka rejects it too
      setError(f, "tag " + std::to_string(f.tag) + " is not valid for version " + std::to_string(version_));
      return false;
    }
    tags_.found = true;
    return true;
  }

  template <class T>
  T fixed(const Field& f) {
    if (failed_) return 0;
    if (remaining() < sizeof(T)) {
      setError(f, "needs " + std::to_string(sizeof(T)) + " bytes, " + std::to_string(remaining()) + " remain");
      return 0;
    }
    const T value = loadBigEndian<T>(at_);
    at_ += sizeof(T);
    return value;
  }

  std::uint32_t varint(const Field& f) {
    if (failed_) return 0;
    ByteReader reader({at_, remaining()});
    const auto value = reader.readVarint32();
    if (!value) {
      setError(f, remaining() < 5 ? "the data ends inside a varint" : "a varint of more than 32 bits");
      return 0;
    }
    at_ += reader.position();
    return *value;
  }

  /// Reads the marker of a nullable struct; see the encoder's presence().
  bool present(const Field& f) { return tags_.reading ? varint(f) != 0 : fixed<std::int8_t>(f) >= 0; }

  /// Returns kNull or a non-negative length. The caller checks that enough bytes remain.
  template <class Classic>
  std::int64_t lengthOf(const Field& f) {
    const std::byte* const start = at_;
    const bool compact = flexible_ && f.flexible.contains(version_);
    const std::int64_t length = compact ? static_cast<std::int64_t>(varint(f)) - 1 : fixed<Classic>(f);
    if (failed_) return 0;
    if (length >= 0) return length;
    if (length == kNull && f.nullable.contains(version_)) return kNull;
    at_ = start;
    setError(f,
             length == kNull ? "is null, which this version does not allow" : "has length " + std::to_string(length));
    return 0;
  }
  std::int64_t textLength(const Field& f) {
    const std::byte* const start = at_;
    const std::int64_t length = lengthOf<std::int16_t>(f);
    if (length <= std::numeric_limits<std::int16_t>::max()) return length;
    at_ = start;
    setError(f, "is a string of " + std::to_string(length) + " bytes; 32767 are allowed");
    return 0;
  }

  /// Charges an allocation to the message's memory budget. Fails the decode if it exceeds the budget.
  bool charge(const Field& f, std::uint64_t bytes) {
    if (failed_ || bytes > memoryLeft_) {
      setError(f, "needs more memory than the " + std::to_string(memoryAllowed(frame_.size())) +
                      " bytes that a message of " + std::to_string(frame_.size()) + " bytes may use");
      return false;
    }
    memoryLeft_ -= bytes;
    return true;
  }

  void assign(const Field& f, std::string_view text, std::string& value) {
    constexpr std::size_t kInPlace = 15;
    if (text.size() > kInPlace && !charge(f, heapBytes(text.size() + 1))) return;
    if (isUtf8(text)) {
      value.assign(text);
    } else if (charge(f,
                      heapBytes(text.size() * 6))) {  // a replacement takes three bytes, and the text grows by doubling
      value = readUtf8(text);
    }
  }

  BytesView readBytes(const Field& f, std::int64_t length) {
    if (failed_) return {};
    const auto size = static_cast<std::size_t>(length);
    if (size > remaining()) {
      setError(f, "claims " + std::to_string(size) + " bytes, " + std::to_string(remaining()) + " remain");
      return {};
    }
    const BytesView view{at_, size};
    at_ += size;
    return view;
  }
  Buffer slice(const Field& f, std::int64_t length) {
    const BytesView view = readBytes(f, length);
    return failed_ ? Buffer() : frame_.slice(static_cast<std::size_t>(view.data() - begin_), view.size());
  }

  void body(MutableStruct value) {
    const TagState outer = std::exchange(tags_, {});
    value.ops->write(value.object, *this);
    if (flexible_ && !failed_) tagSection(value);
    tags_ = outer;
  }

  void tagSection(MutableStruct value) {
    static constexpr Field kTags{.name = "(tagged fields)"};
    const std::uint32_t count = varint(kTags);
    std::int64_t previous = -1;
    for (std::uint32_t i = 0; i < count && !failed_; ++i) {
      const std::byte* const start = at_;
      const std::uint32_t tag = varint(kTags);
      if (!failed_ && tag <= previous) {
        at_ = start;
        setError(kTags, "tag " + std::to_string(tag) + " comes after tag " + std::to_string(previous));
        return;
      }
      previous = tag;
      const std::uint32_t size = varint(kTags);
      const BytesView data = readBytes(kTags, size);
      if (!failed_) readTaggedField(value, tag, data);
    }
  }

  /// Decodes a known tag by rewinding into `data`, which was already skipped. Stores an unknown tag as is.
  void readTaggedField(MutableStruct value, std::uint32_t tag, BytesView data) {
    static constexpr Field kTag{.name = "(tagged field)"};
    const std::byte* const after = at_;
    if (value.ops->writeTagged != nullptr) {
      const std::byte* const end = std::exchange(end_, after);
      at_ = data.data();
      tags_ = {.reading = true, .found = false, .wanted = static_cast<std::int64_t>(tag)};
      value.ops->writeTagged(value.object, *this);
      const bool found = std::exchange(tags_, {}).found;
      if (failed_) return;
      if (found && at_ != after) {
        setError(kTag,
                 "tag " + std::to_string(tag) + " is " + std::to_string(after - at_) + " bytes longer than its value");
        return;
      }
      end_ = end;
      at_ = after;
      if (found) return;
    }
    const auto offset = static_cast<std::size_t>(data.data() - begin_);
    if (!charge(kTag, heapBytes(3 * sizeof(UnknownTaggedField)))) return;  // while the list doubles, both copies exist
    value.ops->unknownTaggedFields(value.object)->push_back({tag, frame_.slice(offset, data.size())});
  }

  [[nodiscard]] std::string messageName() const { return std::string(info_.name) + " v" + std::to_string(version_); }
  void setError(const Field& f, const std::string& reason) {
    if (failed_) return;
    failed_ = true;
    const ErrorCode code =
        info_.kind == MessageKind::Request ? ErrorCode::InvalidRequest : ErrorCode::MalformedResponse;
    error_ = Error(code,
                   messageName() + ": field " + path_.to(f) + " at byte " + std::to_string(position()) + ": " + reason);
  }

  const MessageInfo& info_;
  const Buffer& frame_;
  const std::int16_t version_;
  const bool flexible_;
  const std::byte* begin_;
  const std::byte* at_;
  const std::byte* end_;  ///< End of the frame, or of the tagged field that is being read.
  FieldPath path_;
  Error error_;
  std::uint64_t memoryLeft_;
  const std::uint64_t maxEntries_;
  std::uint64_t entriesLeft_;
  TagState tags_;
  bool failed_ = false;
};

}  // namespace

Result<std::size_t> decodeInto(MutableMessage message, const Buffer& bytes, std::int16_t version) {
  return decodeInto(message, bytes, version, kMaxRequestEntries);
}

Result<std::size_t> decodeInto(MutableMessage message, const Buffer& bytes, std::int16_t version,
                               std::uint64_t maxEntries) {
  return Decoder(*message.info, bytes, version, maxEntries).message(message.object);
}

}  // namespace klamm::protocol
