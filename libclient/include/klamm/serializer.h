#pragma once
// Converts between C++ types and bytes. Text, bytes, bool and big-endian integers and floats are built in, with the
// same encoding as Kafka's serializers. Bytes are a BytesView, or a std::vector of std::byte or std::uint8_t. For
// another type, specialize Codec or pass a Serializer and a Deserializer.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/detail/export.h>
#include <klamm/header_list.h>
#include <klamm/headers.h>

#include <array>
#include <bit>
#include <concepts>
#include <cstdint>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace klamm {

/// The part of a record that is being converted.
enum class SerializationRole : std::uint8_t { Key, Value };

/// Describes the record that a serializer works on. Threading: use it only during the call that receives it.
struct SerializationContext {
  std::string_view topic;
  SerializationRole role;
  HeaderList& headers;  ///< headers that the serializer adds are sent with the record
};

namespace detail {
/// The call that runs a deserializer. Threading: that call's thread.
class KLAMM_EXPORT Interruptible {
 public:
  /// Once it is true, it stays true until the deserializer returns.
  [[nodiscard]] virtual bool isInterrupted() const noexcept { return false; }

 protected:
  ~Interruptible() = default;
};
}  // namespace detail

/// Describes the record that a deserializer works on. Threading: use it only during the call that receives it.
struct DeserializationContext {
  std::string_view topic;
  SerializationRole role;
  HeadersView headers;
  const detail::Interruptible* caller = nullptr;

  /// Returns true after the consumer's wakeup() or a request to stop. A deserializer that waits should then throw
  /// WakeupException. The record is deserialized again later.
  [[nodiscard]] bool isInterrupted() const noexcept { return caller != nullptr && caller->isInterrupted(); }
};

/// Specialize it once, and every producer and consumer can use your type as a key or value:
///
///     template <>
///     struct klamm::Codec<Order> {
///       static std::string encode(const Order& order) { return toJson(order); }
///       static Order decode(std::string_view text) { return parseOrder(text); }
///     };
///
/// encode() returns std::string or Bytes. decode() takes text or a BytesView. Either may take its context as
/// a second parameter, and you may omit the one that you do not need. They report failures as Serializer and
/// Deserializer do. Threading: called from every thread that sends or polls, possibly concurrently.
template <class T>
struct Codec {};

/// Turns a key or value into bytes. Use it instead of a Codec if the conversion has state; pass it in ProducerOptions.
///
///     struct OrderSerializer : klamm::Serializer<Order> {
///       void serialize(const klamm::SerializationContext&, const Order& order, klamm::Bytes& out) override;
///     };
///
/// `out` is empty on entry. Throw to report a failure; send() propagates the exception. It is never called for null.
/// It may send other records. Threading: called from every thread that sends, possibly concurrently.
template <class T>
class KLAMM_EXPORT Serializer {
 public:
  virtual ~Serializer() = default;
  virtual void serialize(const SerializationContext& context, const T& value, Bytes& out) = 0;
};

/// Turns bytes into a key or value; pass it in ConsumerOptions. It is never called for null, which becomes
/// std::nullopt. Throw to report a failure; poll() then throws RecordDeserializationException, unless the failure is
/// RegistryUnavailableException, RegistryAccessException, SchemaMismatchException or WakeupException. If it calls
/// another deserializer, pass on the context and those exceptions. As in Java, it may be called again for the same
/// record.
/// Threading: runs inside poll(), and must not call poll() or unsubscribe(). A ParallelConsumer calls it from several
/// threads at once.
template <class T>
class KLAMM_EXPORT Deserializer {
 public:
  virtual ~Deserializer() = default;
  [[nodiscard]] virtual T deserialize(const DeserializationContext& context, BytesView bytes) = 0;
};

namespace detail {

template <class T>
concept WireNumber = (std::integral<T> && sizeof(T) <= 8) || std::same_as<T, float> || std::same_as<T, double>;

template <class T>
concept ByteVector = std::same_as<T, Bytes> || std::same_as<T, std::vector<std::uint8_t>>;

template <class T>
concept WireBytes =
    std::same_as<T, std::string> || std::same_as<T, std::string_view> || std::same_as<T, BytesView> || ByteVector<T>;

template <class T>
concept BuiltInSerializable = WireNumber<T> || WireBytes<T>;

template <class T, class... Context>
concept EncodesWith = requires(const T& value, const Context&... context) { Codec<T>::encode(value, context...); };
template <class T, class Input, class... Context>
concept DecodesWith = requires(Input input, const Context&... context) { Codec<T>::decode(input, context...); };
template <class T, class Input>
concept DecodesFrom = DecodesWith<T, Input> || DecodesWith<T, Input, DeserializationContext>;

template <class T>
concept HasEncoder = EncodesWith<T> || EncodesWith<T, SerializationContext>;
template <class T>
concept HasDecoder = DecodesFrom<T, BytesView> || DecodesFrom<T, std::string>;

/// Types that need no Serializer object, and types that need no Deserializer object.
template <class T>
concept Encodable = HasEncoder<T> || BuiltInSerializable<T>;
template <class T>
concept Decodable = HasDecoder<T> || BuiltInSerializable<T>;

template <std::size_t Size>
struct UnsignedOfSize;
template <>
struct UnsignedOfSize<1> {
  using type = std::uint8_t;
};
template <>
struct UnsignedOfSize<2> {
  using type = std::uint16_t;
};
template <>
struct UnsignedOfSize<4> {
  using type = std::uint32_t;
};
template <>
struct UnsignedOfSize<8> {
  using type = std::uint64_t;
};

/// Scratch space for an encoded number.
using NumberBytes = std::array<std::byte, 8>;

/// Returns the encoded bytes: a view into `value`, or into `room` for a number. Never allocates.
template <BuiltInSerializable T>
[[nodiscard]] BytesView builtInBytes(const T& value, NumberBytes& room) noexcept {
  if constexpr (WireBytes<T>) {
    return {reinterpret_cast<const std::byte*>(value.data()), value.size()};
  } else {
    using Unsigned = typename UnsignedOfSize<sizeof(T)>::type;
    Unsigned bits = 0;
    if constexpr (std::same_as<T, bool>)
      bits = value ? 1 : 0;
    else
      bits = std::bit_cast<Unsigned>(value);
    for (std::size_t i = sizeof(T); i > 0; --i) {
      room[i - 1] = static_cast<std::byte>(bits & 0xFF);
      if constexpr (sizeof(T) > 1) bits = static_cast<Unsigned>(bits >> 8);
    }
    return {room.data(), sizeof(T)};
  }
}

/// Decodes a value. Returns std::nullopt if a number has the wrong size. Views point into `bytes`.
template <BuiltInSerializable T>
[[nodiscard]] std::optional<T> builtInValue(BytesView bytes) {
  if constexpr (std::same_as<T, BytesView>) {
    return bytes;
  } else if constexpr (ByteVector<T>) {
    const auto* first = reinterpret_cast<const typename T::value_type*>(bytes.data());
    return T(first, first + bytes.size());
  } else if constexpr (WireBytes<T>) {
    return T(asText(bytes));
  } else {
    if (bytes.size() != sizeof(T)) return std::nullopt;
    using Unsigned = typename UnsignedOfSize<sizeof(T)>::type;
    Unsigned bits = 0;
    for (const std::byte byte : bytes) {
      if constexpr (sizeof(T) > 1) bits = static_cast<Unsigned>(bits << 8);
      bits = static_cast<Unsigned>(bits | static_cast<Unsigned>(byte));
    }
    if constexpr (std::same_as<T, bool>) {
      if (bits > 1) return std::nullopt;
      return bits == 1;
    } else {
      return std::bit_cast<T>(bits);
    }
  }
}

/// Returns what the type's Codec makes of a value.
template <HasEncoder T>
[[nodiscard]] decltype(auto) encodeWithCodec(const T& value, const SerializationContext& context) {
  if constexpr (EncodesWith<T, SerializationContext>)
    return Codec<T>::encode(value, context);
  else
    return Codec<T>::encode(value);
}

template <class T, class Input>
[[nodiscard]] T decodeWithCodec(Input input, const DeserializationContext& context) {
  if constexpr (DecodesWith<T, Input, DeserializationContext>)
    return Codec<T>::decode(input, context);
  else
    return Codec<T>::decode(input);
}

/// Encodes a key or value with `serializer` if there is one, else with the type's Codec, else in the built-in way. The
/// result points into `value` or into `scratch`, which must be empty.
template <class T>
[[nodiscard]] std::optional<BytesView> serialize(Serializer<T>* serializer, const SerializationContext& context,
                                                 const std::optional<T>& value, Bytes& scratch) {
  if (!value) return std::nullopt;
  const auto store = [&scratch](const auto& encodable) {
    NumberBytes room;
    const BytesView bytes = builtInBytes(encodable, room);
    scratch.assign(bytes.begin(), bytes.end());
  };
  if (serializer != nullptr) {
    serializer->serialize(context, *value, scratch);
  } else if constexpr (HasEncoder<T>) {
    static_assert(BuiltInSerializable<std::remove_cvref_t<decltype(encodeWithCodec(*value, context))>>,
                  "klamm::Codec<T>::encode must return std::string or klamm::Bytes");
    store(encodeWithCodec(*value, context));
  } else if constexpr (WireNumber<T>) {
    store(*value);
  } else if constexpr (WireBytes<T>) {
    NumberBytes unused;
    return builtInBytes(*value, unused);
  }
  return BytesView(scratch);
}

/// Decodes a value with `deserializer` if there is one, else with the type's Codec, else in the built-in way.
template <class T>
[[nodiscard]] T deserialize(Deserializer<T>* deserializer, const DeserializationContext& context, BytesView bytes) {
  if constexpr (DecodesFrom<T, std::string_view>) {
    if (deserializer == nullptr) return decodeWithCodec<T>(asText(bytes), context);
  } else if constexpr (DecodesFrom<T, std::string>) {
    if (deserializer == nullptr) return decodeWithCodec<T>(std::string(asText(bytes)), context);
  } else if constexpr (DecodesFrom<T, BytesView>) {
    if (deserializer == nullptr) return decodeWithCodec<T>(bytes, context);
  } else if constexpr (BuiltInSerializable<T>) {
    if (deserializer == nullptr) {
      if (auto value = builtInValue<T>(bytes)) return std::move(*value);
      throw std::invalid_argument(bytes.size() == sizeof(T) ? "a bool must be 0 or 1"
                                                            : "expected a number of " + std::to_string(sizeof(T)) +
                                                                  " bytes, but got " + std::to_string(bytes.size()));
    }
  }
  return deserializer->deserialize(context, bytes);
}

}  // namespace detail
}  // namespace klamm
