#include "schemas/encoder.h"

#include "base/format.h"
#include "common/terminal.h"
#include "schemas/decoder.h"
#include "serdes/registry_client.h"

namespace klamm::tools::schemas {
namespace {

constexpr const char* kValidateKey = "json.fail.invalid.schema";

/// Replaces the version -1 in the references, so that we register the same versions that we parse.
Result<serdes::SchemaSource> pinAndResolve(serdes::RegistryCall call, Schema& schema) {
  for (SchemaReference& reference : schema.references) {
    if (reference.version != serdes::kLatestVersion) continue;
    KLAMM_TRY_ASSIGN(const RegisteredSchema latest, call.version(reference.subject, reference.version));
    reference.version = latest.version;
  }
  return call.resolve(schema);
}

}  // namespace

std::optional<SchemaType> schemaTypeOfFile(std::string_view path) {
  if (path.ends_with(".avsc")) return SchemaType::Avro;
  if (path.ends_with(".proto")) return SchemaType::Protobuf;
  if (path.ends_with(".json")) return SchemaType::Json;
  return std::nullopt;
}

Result<std::optional<RegisteredSchema>> latestSchema(const Registry& registry, std::string_view topic,
                                                     SerializationRole role) {
  constexpr int kNotFound = 404;
  KLAMM_TRY_ASSIGN(const std::string subject, serdes::WriterSettings{.role = role}.subject(topic, ""));
  serdes::RegistryCall call = registry->call();
  auto latest = call.version(subject, serdes::kLatestVersion);
  if (latest) return std::optional(*std::move(latest));
  if (call.status() == kNotFound && !isRegistryFailure(latest.error())) return std::nullopt;
  return fail(latest.error());
}

Encoder::Encoder(const PropertyMap& properties, const std::string& topic, const FieldEncoding& key,
                 const FieldEncoding& value, const std::function<void()>& checkTopic,
                 const std::function<void(const std::string&)>& warn)
    : registry_(openRegistry(properties)),
      key_{SerializationRole::Key, "key", key.advice},
      value_{SerializationRole::Value, "value", value.advice} {
  if (!registry_) throw UsageError("A schema needs a registry: add --registry URL, or set SCHEMA_REGISTRY_URL");
  for (const auto& [field, choice] : {std::pair(&key_, key.schema), std::pair(&value_, value.schema)}) {
    if (!choice) continue;
    if (const Status status = prepare(*field, *choice, registryConfig(properties), topic, checkTopic); !status)
      throw std::runtime_error(formatted("cannot use the {}'s schema: {}", field->name, status.error().context()));
    if (!field->validator)
      warn(formatted("the {} is not validated: {}", field->name, field->validator.error().context()));
  }
}

void Encoder::printWarning(const std::string& warning) { say("warning: " + warning); }

Status Encoder::Field::use(const serdes::SchemaSource& source, const SchemaChoice& choice) {
  KLAMM_TRY_ASSIGN(schema, formats::parseRegisteredSchema(source, choice.style));
  validator =
      validatesJson && source.type == SchemaType::Json ? serdes::jsonValidator(source) : serdes::JsonValidator();
  const bool namesRecord = source.type != SchemaType::Protobuf && choice.message == schema->recordName({});
  KLAMM_TRY_ASSIGN(message, schema->findMessage(namesRecord ? "" : choice.message));
  return {};
}

Status Encoder::Field::selectMessage(std::string_view messageName) {
  if (message.empty() || messageName == lastMessage || (isMessageFixed && messageName.empty())) return {};
  KLAMM_TRY_ASSIGN(auto path, schema->findMessage(messageName));
  if (isMessageFixed && path != message)
    return fail(ErrorCode::IllegalArgument,
                formatted("its message is {}, but the options select {}", messageName, schema->recordName(message)));
  KLAMM_TRY_ASSIGN(tag, serdes::SchemaTag::of(registered, tag.form, path));
  message = std::move(path);
  lastMessage = messageName;
  return {};
}

Status Encoder::prepare(Field& field, SchemaChoice choice, const Config& config, const std::string& topic,
                        const std::function<void()>& checkTopic) {
  using Choice = serdes::WriterSettings::Choice;
  KLAMM_TRY_ASSIGN(auto settings, serdes::WriterSettings::from(config, field.role));
  if (settings.latestTtl)
    return fail(ErrorCode::InvalidClientConfig, "the tools look up a schema only once: remove latest.cache.ttl.sec");
  field.validatesJson = settings.validateJson || !config.has(kValidateKey);
  field.isMessageFixed =
      !choice.message.empty() || (!choice.id && settings.strategy != serdes::SubjectStrategy::TopicName);
  const auto use = [&](const serdes::SchemaSource& source) -> Status {
    KLAMM_TRY(field.use(source, choice));
    if (settings.validateJson && !field.validator) return fail(field.validator.error());
    return {};
  };
  if (choice.own) {
    KLAMM_TRY_ASSIGN(const auto source, pinAndResolve(registry_->call(), *choice.own));
    KLAMM_TRY(use(source));
    choice.message = field.schema->recordName(field.message);
    if (checkTopic) checkTopic();
  } else {
    settings.choice = choice.id ? Choice::Id : Choice::Latest;
    settings.id = choice.id.value_or(-1);
    if (choice.id) settings.strategy = serdes::SubjectStrategy::TopicName;  // an id needs no record name
  }
  KLAMM_TRY_ASSIGN(const std::string subject, settings.subject(topic, choice.message));
  serdes::WriterRequest request{settings, subject, choice.own};
  request.needsSource = choice.own && choice.own->type == SchemaType::Protobuf;
  KLAMM_TRY_ASSIGN(const auto found, registry_->writerSchema(request));
  if (!settings.usesOwnSchema() || request.needsSource) KLAMM_TRY(use(found->source));
  field.registered = found->registered;
  KLAMM_TRY_ASSIGN(field.tag, serdes::SchemaTag::of(found->registered, settings.form, field.message));
  return {};
}

void Encoder::encode(Record& record, std::string_view keyMessage, std::string_view valueMessage) {
  encode(key_, record.key, keyMessage, record);
  encode(value_, record.value, valueMessage, record);
}

void Encoder::encode(Field& field, std::optional<std::string_view>& data, std::string_view message, Record& record) {
  if (!data) return;
  if (!field.schema) {
    checkPlain(field, record);
    return;
  }
  const auto require = [&](const Status& status) {
    if (!status)
      throw std::invalid_argument(formatted("cannot encode the {}: {}", field.name, status.error().context()));
  };
  require(field.selectMessage(message));
  if (field.validator && *field.validator) require((*field.validator)(*data));
  field.bytes.clear();
  field.tag.write(field.role, record.headers, field.bytes);
  require(field.schema->fromJson(*data, field.message, field.bytes));
  data = asText(field.bytes);
}

void Encoder::checkPlain(Field& field, const Record& record) {
  if (field.advice.empty() || RawField::of(record, field.role).looksFramed()) return;
  const auto latest = latestSchema(registry_, record.topic, field.role);
  if (!latest)
    throw std::invalid_argument(formatted("cannot tell whether the {} needs a schema: {}; {}", field.name,
                                          latest.error().context(), field.advice));
  if (*latest)
    throw std::invalid_argument(formatted("the subject '{}' has a schema, but the {} has none; {}", (*latest)->subject,
                                          field.name, field.advice));
  field.advice.clear();
}

void Encoder::cancel() noexcept { registry_->cancel(); }

}  // namespace klamm::tools::schemas
