#include "serdes/serializers.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/encoding.h"
#include "base/format.h"
#include "base/read_text.h"
#include "client/config/checked_config.h"
#include "client/config/config_table.h"
#include "client/config/serdes_keys.h"
#include "serdes/message_check.h"

namespace klamm::serdes {
namespace {

using detail::ExpectedMessage;
using detail::RegistryState;

std::string wrongType(SchemaType found, SchemaType wanted) {
  return formatted("has the type {}, not {}", schemaTypeName(found), schemaTypeName(wanted));
}

/// Chooses a schema the first time that it writes to a topic, and keeps that choice. With use.latest.version, the
/// choice can expire.
class RegistrySerializer final : public detail::UntypedSerializer {
 public:
  RegistrySerializer(std::shared_ptr<RegistryClient> client, const Config& config, WriterFormat format)
      : client_(std::move(client)),
        format_(std::move(format)),
        keys_(config, SerializationRole::Key, *client_),
        values_(config, SerializationRole::Value, *client_) {}

  void prepare(std::string_view topic, SerializationRole role) override { writerFor(topic, role); }

  void serialize(const SerializationContext& context, const void* value, Bytes& out) override {
    const TopicWriter* writer =
        (context.role == SerializationRole::Key ? keys_ : values_).topics.findPinned(context.topic);
    const auto owner = writer == nullptr ? writerFor(context.topic, context.role) : nullptr;
    if (owner) writer = owner.get();
    writer->tag.write(context.role, context.headers, out);
    if (writer->payload.write) writer->payload.write(value, out);
  }

 private:
  /// How to write to one topic.
  struct TopicWriter {
    SchemaTag tag = {};
    PayloadWriter payload = {};
    Error failure = {};
    std::optional<TimePoint> expiresAt = {};
  };
  struct RoleWriters {
    RoleWriters(const Config& config, SerializationRole role, const RegistryClient& client)
        : settings(orThrow(WriterSettings::from(config, role))), topics(client.connection().settings().cacheSize) {}
    const WriterSettings settings;
    PinningCache<TopicWriter> topics;
  };

  std::shared_ptr<const TopicWriter> writerFor(std::string_view topic, SerializationRole wantedRole) {
    RoleWriters& role = wantedRole == SerializationRole::Key ? keys_ : values_;
    auto writer = role.topics.find(topic);
    if (!writer || (writer->expiresAt && client_->connection().now() >= *writer->expiresAt)) [[unlikely]] {
      writer = choose(topic, role.settings);
      role.topics.put(topic, writer, !writer->expiresAt);
    }
    if (writer->failure) throwError(writer->failure);
    return writer;
  }

  std::shared_ptr<const TopicWriter> choose(std::string_view topic, const WriterSettings& settings) {
    WriterRequest request = format_.request;
    request.settings = settings;
    request.subject = orThrow(settings.subject(topic, format_.recordName));
    const SchemaType type = request.schema->type;
    if (type == SchemaType::Avro && !settings.usesOwnSchema()) request.schema.reset();  // forOther() compares them
    const auto chosen = orThrow(client_->writerSchema(request));
    const RegisteredSchema& registered = chosen->registered;
    auto writer = std::make_shared<TopicWriter>();
    if (settings.latestTtl) writer->expiresAt = client_->connection().now() + *settings.latestTtl;
    try {
      if (registered.schema.type != type)
        throwError({ErrorCode::SerializationFailed, "it " + wrongType(registered.schema.type, type)});
      const bool usesOwn = settings.usesOwnSchema() && !request.needsSource;
      writer->payload = usesOwn ? format_.own : format_.forOther(chosen->source, settings);
      writer->tag = orThrow(SchemaTag::of(registered, settings.form, writer->payload.messagePath));
    } catch (const KafkaException& thrown) {  // kept briefly, so that each further record does not cause a request
      const Error& error = thrown.error();
      writer->failure = {
          error.code() == ErrorCode::IllegalArgument ? ErrorCode::SerializationFailed : error.code(),
          formatted("cannot write to topic '{}' with schema id {}: {}", topic, registered.id, error.context())};
      writer->expiresAt = client_->connection().now() + Millis(1000);
    }
    return writer;
  }

  const std::shared_ptr<RegistryClient> client_;
  const WriterFormat format_;
  RoleWriters keys_;
  RoleWriters values_;
};

/// Prepares a Plan the first time that it sees a schema id in a topic. deserialize() has a short path for the usual
/// case: a record without headers whose plan is already cached.
class RegistryDeserializer final : public detail::UntypedDeserializer {
 public:
  RegistryDeserializer(const RegistryState& registry, SchemaType type,
                       std::function<PayloadReader(const SchemaSource&)> forWriter, ExpectedMessage expected = {})
      : client_(registry.client),
        type_(type),
        forWriter_(std::move(forWriter)),
        expected_(std::move(expected)),
        keys_(cacheSize()),
        values_(cacheSize()) {}

  BytesView deserialize(const DeserializationContext& context, BytesView bytes, void* value) override {
    const bool mayHavePlainPrefix = type_ != SchemaType::Protobuf && bytes.size() >= kIdSize && context.headers.empty();
    const TopicPlans* topic = mayHavePlainPrefix ? topicsOf(context.role).findPinned(context.topic) : nullptr;
    const Plan* plan = topic != nullptr ? topic->plans.findPinned(asText(bytes.first(kIdSize))) : nullptr;
    if (plan == nullptr) return readAnyForm(context, bytes, value);
    if (plan->read) plan->read(bytes.subspan(kIdSize), value);
    return bytes.subspan(kIdSize);
  }

 private:
  BytesView readAnyForm(const DeserializationContext& context, BytesView bytes, void* value) {
    Result<Frame> frame = readFrame(context, bytes);
    if (!frame) throwError(frame.error());
    auto topic = topicsOf(context.role).find(context.topic);
    if (!topic) [[unlikely]] {
      topic = std::make_shared<TopicPlans>(cacheSize());
      topicsOf(context.role).put(context.topic, topic, /*mayPin=*/true);
    }
    auto plan = topic->plans.find(asText(frame->idBytes));
    if (!plan) [[unlikely]] {
      plan = planFor(frame->id(), context);
      topic->plans.put(asText(frame->idBytes), plan, !plan->failure);
    }
    if (plan->failure.code() == ErrorCode::RegistryAccessFailed) [[unlikely]]
      static_cast<void>(client_->connection().sleepUntil(client_->connection().now() + kFailurePause, {}));
    if (plan->failure) throwError(plan->failure);
    if (plan->message) {
      if (const Status taken = plan->message->takePath(*frame); !taken) throwError(taken.error());
    }
    if (plan->read) plan->read(frame->payload, value);
    return frame->payload;
  }

  /// How to read the records of one schema, or why that is not possible.
  struct Plan {
    PayloadReader read = {};
    std::optional<MessageCheck> message = {};  ///< for Protobuf
    Error failure = {};
  };
  /// The plans of one topic. In a registry with contexts, an id may mean another schema in another topic.
  struct TopicPlans {
    explicit TopicPlans(std::size_t capacity) : plans(capacity) {}
    mutable PinningCache<Plan> plans;
  };

  [[nodiscard]] std::size_t cacheSize() const { return client_->connection().settings().cacheSize; }
  PinningCache<TopicPlans>& topicsOf(SerializationRole role) {
    return role == SerializationRole::Key ? keys_ : values_;
  }

  std::shared_ptr<const Plan> planFor(const SchemaId& id, const DeserializationContext& context) {
    const auto writer = orThrow(client_->schemaOf(id, topicSubject(context.topic, context.role), std::nullopt,
                                                  [&context] { return context.isInterrupted(); }));
    const std::string name = "the schema with " + id.text();
    auto plan = std::make_shared<Plan>();
    try {
      if (writer->source.type != type_)
        plan->failure = {ErrorCode::SerializationFailed, name + " " + wrongType(writer->source.type, type_)};
      else if (writer->readRule)  // ignoring it could pass off an encrypted field as the value
        throwError({ErrorCode::RegistryAccessFailed,
                    formatted("it has the rule '{}', and Klamm does not run rules", *writer->readRule)});
      else if (type_ == SchemaType::Protobuf)
        plan->message.emplace(writer->source, expected_);
      else if (forWriter_)
        plan->read = forWriter_(writer->source);
    } catch (const KafkaException& thrown) {  // not the record's fault, so it must not be skipped
      plan->failure = {ErrorCode::RegistryAccessFailed, formatted("cannot use {}: {}", name, thrown.error().context())};
    }
    return plan;
  }

  const std::shared_ptr<RegistryClient> client_;
  const SchemaType type_;
  const std::function<PayloadReader(const SchemaSource&)> forWriter_;
  const ExpectedMessage expected_;
  PinningCache<TopicPlans> keys_;
  PinningCache<TopicPlans> values_;
};

}  // namespace

Config serializerConfig(const SchemaRegistry& registry, const Config& overrides) {
  const Config& base = RegistryState::of(registry).config;
  const auto keys = client::serializerKeys();
  const Config expanded = orThrow(client::withVariablesExpanded(overrides));
  for (const auto& setting : expanded.properties()) {
    if (setting.first == kExpandedKeys || orThrow(checkFixedKey(setting.first, setting.second))) continue;
    const auto matches = [&](const ConfigSpec& key) { return key.name == setting.first; };
    if (std::none_of(keys.begin(), keys.end(), matches) && base.find(setting.first) != setting.second)
      throwError({ErrorCode::InvalidClientConfig, setting.first + " is not a key that a serializer can override"});
  }
  return Config(base).merge(expanded);
}

std::unique_ptr<detail::UntypedSerializer> makeSerializer(const SchemaRegistry& registry, const Config& overrides,
                                                          WriterFormat format) {
  return std::make_unique<RegistrySerializer>(RegistryState::of(registry).client, serializerConfig(registry, overrides),
                                              std::move(format));
}

std::unique_ptr<detail::UntypedDeserializer> makeDeserializer(
    const SchemaRegistry& registry, SchemaType type, std::function<PayloadReader(const SchemaSource&)> forWriter) {
  return std::make_unique<RegistryDeserializer>(RegistryState::of(registry), type, std::move(forWriter));
}

SchemaSource ownSource(const SchemaRegistry& registry, const Schema& schema, SchemaType type) {
  if (schema.type != type) throwError({ErrorCode::IllegalArgument, "the schema " + wrongType(schema.type, type)});
  static_cast<void>(orThrow(checkedText(schema.text, "the schema", ErrorCode::IllegalArgument)));
  return RegistryState::of(registry).invoke(&RegistryCall::resolve, schema, "");
}

}  // namespace klamm::serdes

namespace klamm::detail {

std::unique_ptr<UntypedDeserializer> jsonPayloadFinder(const SchemaRegistry& registry) {
  return serdes::makeDeserializer(registry, SchemaType::Json, nullptr);
}

std::unique_ptr<UntypedDeserializer> protobufPayloadFinder(const SchemaRegistry& registry, ExpectedMessage expected) {
  return std::make_unique<serdes::RegistryDeserializer>(RegistryState::of(registry), SchemaType::Protobuf, nullptr,
                                                        std::move(expected));
}

std::unique_ptr<UntypedSerializer> protobufTagger(const SchemaRegistry& registry, const Config& overrides,
                                                  const std::vector<ProtobufFile>& files, const std::string& message,
                                                  OutlineProtobuf outline) {
  const auto findMessage = [message, outline](const std::string& descriptor) {
    return serdes::ProtoOutline(outline(descriptor)).find(message, /*countsImplicit=*/false);
  };
  serdes::WriterFormat format{.recordName = message, .own = {nullptr, findMessage(files.back().descriptor)}};
  format.request.serialized = true;
  format.request.needsSource = format.own.messagePath.size() > 1;
  for (const ProtobufFile& file : files) {
    Schema schema{SchemaType::Protobuf, toBase64(file.descriptor)};
    for (const std::string& name : file.imports) schema.references.push_back({name, name, 0});
    if (&file == &files.back())
      format.request.schema = std::move(schema);
    else
      format.request.imports.emplace_back(file.name, std::move(schema));
  }
  format.forOther = [message, findMessage, own = format.own](const serdes::SchemaSource& other,
                                                             const serdes::WriterSettings& settings) {
    const auto descriptor = fromBase64(other.text);
    if (!descriptor && settings.usesOwnSchema()) return own;
    if (!descriptor) throwError({ErrorCode::RegistryAccessFailed, "the registry does not support format=serialized"});
    serdes::PayloadWriter writer{nullptr, findMessage(*descriptor)};  // its position may have changed
    if (writer.messagePath.empty()) throwError({ErrorCode::SerializationFailed, "it has no message " + message});
    return writer;
  };
  return serdes::makeSerializer(registry, overrides, std::move(format));
}

}  // namespace klamm::detail
