
#include "base/encoding.h"
#include "base/format.h"
#include "json/json.h"
#include "protocol/codec.h"

namespace klamm::protocol {
namespace {

constexpr std::int16_t kEveryVersion = -1;

/// Writes JSON as Kafka's XxxJsonConverter does. Threading: one thread.
class JsonPrinter final : public ConstVisitor {
 public:
  explicit JsonPrinter(std::int16_t version) : version_(version) {}

  void body(const ConstStruct& value) {
    const bool outer = std::exchange(first_, true);
    text_ += '{';
    value.ops->read(value.object, *this);
    text_ += '}';
    first_ = outer;
  }
  [[nodiscard]] std::string take() && { return std::move(text_); }

 protected:
  void number(const Field& f, NumberKind kind, std::int64_t value) override {
    if (!begin(f, value == f.defaultNumber)) return;
    if (kind == NumberKind::Bool)
      text_ += value != 0 ? "true" : "false";
    else
      appendFormatted(text_, "{}", value);
  }
  void float64(const Field& f, double value) override {
    if (begin(f, value == 0)) appendJsonReal(text_, value, /*isFloat=*/false);
  }
  void uuid(const Field& f, const Uuid& value) override {
    if (begin(f, value.isZero())) appendJsonText(text_, value.toString());
  }
  void text(const Field& f, const std::string* value) override {
    if (!begin(f, value == nullptr ? f.defaultNull : value->empty() && !f.defaultNull)) return;
    if (value == nullptr)
      text_ += "null";
    else
      appendJsonText(text_, *value);
  }
  void bytes(const Field& f, const Buffer* value) override {
    if (!begin(f, value == nullptr ? f.defaultNull : value->empty() && !f.defaultNull)) return;
    if (value == nullptr)
      text_ += "null";
    else
      appendJsonText(text_, toBase64(value->text()));
  }
  void records(const Field& f, const BufferChain* value) override {
    if (!begin(f, value == nullptr, value == nullptr ? "" : "SizeInBytes")) return;
    if (value == nullptr)
      text_ += "null";
    else
      appendFormatted(text_, "{}", value->size());
  }
  void array(const Field& f, const ConstArray* value) override {
    if (!begin(f, value == nullptr ? f.defaultNull : value->size == 0 && !f.defaultNull)) return;
    if (value == nullptr) {
      text_ += "null";
      return;
    }
    const bool outer = std::exchange(first_, true);
    text_ += '[';
    const auto* element = static_cast<const std::byte*>(value->first);
    for (std::size_t i = 0; i < value->size; ++i, element += value->stride) value->element(element, *this);
    text_ += ']';
    first_ = outer;
  }
  void structure(const Field& f, const ConstStruct* value) override {
    const bool tagged = isTagged(f);
    if (!begin(f,
               tagged && (value == nullptr ? f.defaultNull : !f.defaultNull && value->ops->isDefault(value->object))))
      return;
    if (value == nullptr)
      text_ += "null";
    else
      body(*value);
  }

 private:
  [[nodiscard]] bool isTagged(const Field& f) const noexcept {
    return version_ == kEveryVersion ? f.tag >= 0 : f.tagged.contains(version_);
  }

  /// Writes the separator and field name. Returns false if the version lacks the field or it is an unset tag.
  bool begin(const Field& f, bool isDefault, std::string_view suffix = {}) {
    if (version_ != kEveryVersion && !f.versions.contains(version_)) return false;
    if (isDefault && isTagged(f)) return false;
    if (!std::exchange(first_, false)) text_ += ',';
    if (!f.name.empty()) text_.append(jsonString(std::string(f.name).append(suffix))).append(":");
    return true;
  }

  std::string text_;
  std::int16_t version_;
  bool first_ = true;
};

std::string print(ConstMessage message, std::int16_t version) {
  JsonPrinter printer(version);
  printer.body({message.object, message.info->ops});
  return std::move(printer).take();
}

}  // namespace

std::string toString(ConstMessage message) { return std::string(message.info->name) + print(message, kEveryVersion); }
std::string toJson(ConstMessage message, std::int16_t version) { return print(message, version); }

}  // namespace klamm::protocol
