// Decodes binary data into a bound C++ type or an AvroValue. The decoder walks two graphs side by side: the plan's step
// says what the next bytes are, and the Binding says where their value goes.

#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "avro/binary.h"
#include "avro/codec.h"
#include "avro/decimal.h"
#include "avro/logical.h"

namespace klamm::avro {
namespace {

/// Stores an integer with memcpy(), because the target may also be an enum or a chrono type.
void storeInteger(const Shape& shape, std::int64_t value, void* to) {
  if (shape.size == 8)
    std::memcpy(to, &value, 8);
  else if (shape.size == 4)
    std::memcpy(to, &value, 4);
  else if (shape.size == 2)
    std::memcpy(to, &value, 2);
  else
    std::memcpy(to, &value, 1);
}

[[gnu::noinline]] void replaceText(std::string& to, std::string_view content) {
  if (content.size() > to.capacity()) {
    to = std::string(content);  // faster than growing
  } else {
    to.clear();
    to.append(content);
  }
}

/// Faster than assign(), which is a call and allows for overlap.
inline void overwrite(std::string& to, std::string_view content) {
  if (content.size() <= to.size() && content.size() <= kShortString) {
    to.erase(content.size());
    copyShort(content, to.data());
  } else {
    replaceText(to, content);
  }
}

class Decoder : public BinaryInput {
 public:
  using BinaryInput::BinaryInput;

  [[gnu::noinline]] bool read(const ResolutionStep* step, const Binding* binding, void* to) {
    if (binding->kind == Kind::Value) return read(step, *static_cast<AvroValue*>(to));
    if (!step->isDirect) {
      const ResolutionStep::Link* link = follow(*step);
      if (link == nullptr) return false;
      step = link->step;
      if (binding->isUnion) binding = binding->links[link->index].binding;
    }
    switch (binding->kind) {
      case Kind::Bool:
        return readBool(*static_cast<bool*>(to));
      case Kind::Integer:
        return integer(*step, *binding, to);
      case Kind::Float:
        return real(*step, *static_cast<float*>(to));
      case Kind::Double:
        return real(*step, *static_cast<double*>(to));
      case Kind::String:
        return string(*step, *static_cast<std::string*>(to));
      case Kind::Bytes:
      case Kind::Fixed:
        return bytes(*step, *binding, to);
      case Kind::Enum:
        return enumerator(*step, *binding, to);
      case Kind::Struct:
        return members(*step, *binding, static_cast<char*>(to));
      case Kind::Vector:
        return vector(*step, *binding, to);
      case Kind::BoolVector:
        return flags(*step, *binding, *static_cast<std::vector<bool>*>(to));
      case Kind::Map:
        return map(*step, *binding, to);
      case Kind::Choice:
        return select(binding, to) && read(step, binding, to);
      default:
        return true;
    }
  }

  [[nodiscard]] ErrorCode errorCode() const { return errorCode_; }

 private:
  using Kind = Shape::Kind;
  /// The memory of a map's entry without its value.
  static constexpr std::size_t kEntrySize = 64;

  [[gnu::cold, gnu::noinline]] const ResolutionStep::Link* incompatible(const ResolutionStep& step) {
    refuse("{}", step.cause());
    if (step.isMismatch()) errorCode_ = ErrorCode::SchemaMismatch;
    return nullptr;
  }

  /// Takes a step that has a union on either side. Reads the writer's branch index, if there is one, and returns the
  /// link to the step for the value itself. Returns null after a failure.
  const ResolutionStep::Link* follow(const ResolutionStep& step) {
    if (step.fails) return incompatible(step);
    std::size_t index = 0;
    if (step.from == AvroType::Union && !readIndex(step.links.size(), index)) return nullptr;
    const ResolutionStep::Link& link = step.links[index];
    return link.step->isDirect ? &link : incompatible(*link.step);
  }

  /// Reads an int or a long in the reader's unit.
  bool number(const ResolutionStep& step, std::int64_t& value) {
    return readInteger(step.from, value) && (step.addedDigits == 0 || rescale(step, value));
  }

  [[gnu::cold, gnu::noinline]] bool rescale(const ResolutionStep& step, std::int64_t& time) {
    const auto converted = rescaledTime(time, step.addedDigits);
    if (!converted) return refuse("the time is out of range for {}", step.reader->logicalType);
    time = *converted;
    return true;
  }

  /// Points `content` at the converted decimal, which is valid until the next call.
  [[gnu::cold, gnu::noinline]] bool rescale(const ResolutionStep& step, std::string_view& content) {
    const Node& reader = *step.reader;
    auto converted = rescaledDecimal(*step.writer, reader, content);
    if (!converted)
      return refuse("the number does not fit a decimal with precision {} and scale {}", reader.precision, reader.scale);
    decimal_ = *std::move(converted);
    content = asText(decimal_);
    return spend(decimal_.size(), kValueCost);
  }

  bool integer(const ResolutionStep& step, const Binding& binding, void* to) {
    const Shape& shape = *binding.shape;
    std::int64_t stored = 0;
    if (!number(step, stored)) return false;
    std::int64_t value = 0;
    if (__builtin_mul_overflow(stored, std::int64_t{binding.ticksPerUnit}, &value))
      return refuse("the number is out of range for the C++ type");
    storeInteger(shape, value, to);
    if (shape.isSigned && shape.size == 8) return true;
    const std::int64_t rest = value >> (shape.size * 8 - (shape.isSigned || shape.size == 8 ? 1 : 0));
    if (rest == 0 || (shape.isSigned && rest == -1)) return true;
    return refuse("the number is out of range for the C++ type");
  }

  template <class T>
  bool real(const ResolutionStep& step, T& to) {
    if (step.from == (sizeof to == sizeof(float) ? AvroType::Float : AvroType::Double)) return readRaw(to);
    if (step.from == AvroType::Float) {
      float narrow = 0;
      if (!readRaw(narrow)) return false;
      to = narrow;
      return true;
    }
    std::int64_t whole = 0;
    if (!readInteger(step.from, whole)) return false;
    to = step.to == AvroType::Float ? static_cast<float>(whole) : static_cast<T>(whole);
    return true;
  }

  bool symbol(const ResolutionStep& step, std::size_t& index) {
    std::size_t written = 0;
    if (!readIndex(step.links.size(), written)) return false;
    index = step.links[written].index;
    if (index != kNone) return true;
    return unknown(*step.reader, step.writer->names->keys[written]);
  }

  bool text(const ResolutionStep& step, std::string_view& content) {
    if (step.from != AvroType::Enum) {
      const bool isRead = step.from == AvroType::Fixed ? readFixed(step.writer->size, content) : readString(content);
      return isRead && (step.addedDigits == 0 || rescale(step, content));
    }
    std::size_t index = 0;
    if (!symbol(step, index)) return false;
    content = step.reader->names->keys[index];
    return spend(content.size());
  }

  bool string(std::string& to) {
    std::string_view content;
    if (!readString(content)) return false;
    overwrite(to, content);
    return true;
  }

  [[gnu::noinline]] bool string(const ResolutionStep& step, std::string& to) {
    std::string_view content;
    if (!text(step, content)) return false;
    overwrite(to, content);
    return true;
  }

  [[gnu::noinline]] bool bytes(const ResolutionStep& step, const Binding& binding, void* to) {
    std::string_view content;
    if (!text(step, content)) return false;
    const BytesView view = asBytes(content);
    if (binding.kind == Kind::Fixed)
      std::memcpy(to, view.data(), view.size());
    else
      static_cast<Bytes*>(to)->assign(view.begin(), view.end());
    return true;
  }

  bool enumerator(const ResolutionStep& step, const Binding& binding, void* to) {
    std::size_t index = 0;
    if (!symbol(step, index)) return false;
    storeInteger(*binding.shape, binding.links[index].position, to);
    return true;
  }

  /// Moves from a choice to its alternative.
  bool select(const Binding*& binding, void*& to) {
    const Shape& choice = *binding->shape;
    const Binding::Link& link = binding->links[0];
    binding = link.binding;
    const bool isPointer = binding->shape->size >= choice.size;
    if (isPointer && !spend(binding->shape->size)) return false;
    to = choice.prepare(to, static_cast<std::size_t>(link.position));
    return true;
  }

  /// Calls field(link) once for each of the reader's fields, with the input at its data or its default.
  template <class ReadField>
  bool fields(const ResolutionStep& step, const ReadField& field) {
    if (!enter() || !spend(step.links.size() + step.added.size(), kValueCost)) return false;
    const Field* written = step.writer->fields.data();
    for (const ResolutionStep::Link& link : step.links) {
      const bool isRead = link.step == nullptr ? skip(*written->type) : field(link);
      if (!isRead) return inField(written->name);
      ++written;
    }
    for (const ResolutionStep::Link& link : step.added) {
      const Field& added = step.reader->fields[link.index];
      if (link.step == nullptr) return missing(added);
      const std::byte* at = std::exchange(at_, added.defaultBytes.data());
      const std::byte* end = std::exchange(end_, at_ + added.defaultBytes.size());
      if (!spend(remaining()) || !field(link)) return inField(added.name);
      at_ = at;
      end_ = end;
    }
    return leave();
  }

  bool member(const ResolutionStep* step, const Binding* binding, void* to) {
    if (!step->isDirect) {
      if (binding->fastPath != FastPath::Choice) return read(step, binding, to);
      const ResolutionStep::Link* link = follow(*step);
      if (link == nullptr) return false;
      step = link->step;
      binding = binding->links[link->index].binding;
      if (!select(binding, to)) return false;
    }
    std::int64_t whole = 0;
    switch (binding->fastPath) {
      case FastPath::Null:
        return true;
      case FastPath::Bool:
        return readBool(*static_cast<bool*>(to));
      case FastPath::Int:
        if (!readInteger(AvroType::Int, whole)) return false;
        std::memcpy(to, &whole, 4);
        return true;
      case FastPath::Long:
        if (!number(*step, whole)) return false;
        std::memcpy(to, &whole, 8);
        return true;
      case FastPath::Double:
        return real(*step, *static_cast<double*>(to));
      case FastPath::String:
        return string(*static_cast<std::string*>(to));
      case FastPath::Ordinal:
        return enumerator(*step, *binding, to);
      default:
        return read(step, binding, to);
    }
  }

  [[gnu::noinline, gnu::flatten]] bool members(const ResolutionStep& step, const Binding& binding, char* to) {
    return fields(step, [this, to, links = binding.links.data()](const ResolutionStep::Link& link) {
      return member(link.step, links[link.index].binding, to + links[link.index].position);
    });
  }

  [[gnu::noinline]] bool vector(const ResolutionStep& step, const Binding& binding, void* to) {
    const Binding* item = binding.links[0].binding;
    const std::size_t size = item->shape->size;
    char* data = nullptr;
    return readItems(
        *step.writer, size, [&](std::size_t total) { data = static_cast<char*>(binding.shape->prepare(to, total)); },
        [&](std::size_t index, std::string_view) { return read(step.links[0].step, item, data + index * size); });
  }

  [[gnu::noinline]] bool flags(const ResolutionStep& step, const Binding& binding, std::vector<bool>& to) {
    const auto item = [&](std::size_t index, std::string_view) {
      bool flag = false;
      if (!read(step.links[0].step, binding.links[0].binding, &flag)) return false;
      to[index] = flag;
      return true;
    };
    return readItems(*step.writer, 1, [&](std::size_t total) { to.resize(total); }, item);
  }

  [[gnu::noinline]] bool map(const ResolutionStep& step, const Binding& binding, void* to) {
    const Binding* item = binding.links[0].binding;
    binding.shape->prepare(to, 0);
    return readItems(
        *step.writer, kEntrySize + item->shape->size, [](std::size_t) {},
        [&](std::size_t, std::string_view key) {
          return read(step.links[0].step, item, binding.shape->insert(to, key));
        });
  }

  bool read(const ResolutionStep* step, AvroValue& to) {
    if (!step->isDirect) {
      const ResolutionStep::Link* link = follow(*step);
      if (link == nullptr) return false;
      step = link->step;
    }
    if (to.type() != step->to) {
      if (to.type() >= AvroType::Record) clear(to);
      Access::type(to) = step->to;
    }
    bool flag = false;
    switch (step->to) {
      case AvroType::Boolean:
        if (!readBool(flag)) return false;
        Access::integer(to) = flag;
        return true;
      case AvroType::Int:
      case AvroType::Long:
        return number(*step, Access::integer(to));
      case AvroType::Float:
      case AvroType::Double:
        return real(*step, Access::real(to));
      case AvroType::Enum:
        return symbol(*step, to);
      case AvroType::Fixed:
        name(*step, to);
        return string(*step, Access::text(to));
      case AvroType::Bytes:
        return string(*step, Access::text(to));
      case AvroType::String:
        return string(Access::text(to));
      case AvroType::Record:
        return record(*step, to);
      case AvroType::Array:
        return array(*step, Access::items(to));
      case AvroType::Map:
        return entries(*step, to);
      default:
        return true;
    }
  }

  [[gnu::noinline]] static void clear(AvroValue& value) { value = {}; }

  static void name(const ResolutionStep& step, AvroValue& to) {
    if (Access::names(to) != step.reader->names) Access::names(to) = step.reader->names;
  }

  [[gnu::noinline]] static void reshape(const ResolutionStep& step, AvroValue& to) {
    Access::items(to).resize(step.reader->fields.size());
    name(step, to);
  }

  /// Also keeps the symbol's position, which the encoder uses for the same schema.
  bool symbol(const ResolutionStep& step, AvroValue& to) {
    std::size_t index = 0;
    if (!symbol(step, index)) return false;
    name(step, to);
    Access::integer(to) = static_cast<std::int64_t>(index);
    overwrite(Access::text(to), step.reader->names->keys[index]);
    return spend(Access::text(to).size());
  }

  [[gnu::noinline, gnu::flatten]] bool record(const ResolutionStep& step, AvroValue& to) {
    if (!spend(step.reader->fields.size(), sizeof to)) return false;
    if (Access::names(to) != step.reader->names) reshape(step, to);
    return fields(step, [this, items = Access::items(to).data()](const ResolutionStep::Link& link) {
      return read(link.step, items[link.index]);
    });
  }

  [[gnu::noinline]] bool array(const ResolutionStep& step, std::vector<AvroValue>& to) {
    return readItems(
        *step.writer, sizeof(AvroValue), [&](std::size_t total) { to.resize(total); },
        [&](std::size_t index, std::string_view) { return read(step.links[0].step, to[index]); });
  }

  [[gnu::noinline]] bool entries(const ResolutionStep& step, AvroValue& to) {
    auto& items = Access::items(to);
    auto& names = Access::names(to);
    if (!names) names = std::make_shared<detail::AvroNames>();
    const auto grow = [&](std::size_t total) {
      items.resize(total);
      names->keys.resize(total);
    };
    return spend(kEntrySize) &&
           readItems(*step.writer, kEntrySize + sizeof to, grow, [&](std::size_t index, std::string_view key) {
             names->keys[index] = key;
             return read(step.links[0].step, items[index]);
           });
  }

  Bytes decimal_;
  ErrorCode errorCode_ = ErrorCode::SerializationFailed;
};

}  // namespace

Status decode(const ResolutionStep& step, const Binding& binding, BytesView data, AvroLimits limits, void* value) {
  Decoder decoder(data, limits);
  if (decoder.read(&step, &binding, value)) return {};
  return decoder.failure(*step.reader, decoder.errorCode());
}

}  // namespace klamm::avro
