#include "serdes/registry_client.h"

#include <algorithm>
#include <map>

#include "base/check.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "client/config/checked_config.h"
#include "http/client.h"

namespace klamm::serdes {
namespace {

using Choice = WriterSettings::Choice;

constexpr Duration kMissInterval = Millis(10);
constexpr Duration kInterruptCheck = Millis(20);
constexpr Duration kMinHold = Millis(250);
constexpr Duration kMaxHold = Millis(5000);
/// Registries assign ids in order. We assume that they assign at most this many within missing.id.cache.ttl.sec.
constexpr std::int32_t kIdMargin = 32;

std::string keyOf(const WriterRequest& request) {
  const WriterSettings& settings = request.settings;
  std::string key = formatted("{} {} {} {} {} {}", static_cast<int>(settings.choice), static_cast<int>(settings.form),
                              settings.id, settings.normalize, settings.strict, request.serialized);
  const auto add = [&](std::string_view text, int number) { key += formatted(" {}:{}{}", text.size(), text, number); };
  const auto addSchema = [&](std::string_view subject, const Schema& schema) {
    add(subject, static_cast<int>(schema.references.size()));
    add(schema.text, static_cast<int>(schema.type));
    for (const SchemaReference& reference : schema.references) {
      add(reference.name, 0);
      add(reference.subject, reference.version);
    }
  };
  add("source", int{request.needsSource});
  addSchema(request.subject, request.schema.value_or(Schema()));
  for (const auto& [subject, schema] : request.imports) addSchema(subject, schema);
  return key;
}

/// Returns the writer's schema with the versions of its imports.
Result<Schema> withImports(const WriterRequest& request, RegistryCall& call) {
  const WriterSettings& settings = request.settings;
  std::map<std::string, std::int32_t> versions;
  const auto completed = [&](Schema schema) {
    for (SchemaReference& reference : schema.references) {
      if (reference.version == 0) reference.version = versions[reference.subject];
    }
    return schema;
  };
  for (const auto& [subject, incomplete] : request.imports) {
    const Schema schema = completed(incomplete);
    Result<RegisteredSchema> found;
    if (settings.choice == Choice::Register) found = call.add(subject, schema, settings.normalize);
    if (found && found->version == 0) found = call.lookUp(subject, schema, settings.normalize);
    if (!found && call.schemaNotFound() && !settings.usesOwnSchema()) found = call.version(subject, kLatestVersion);
    if (!found) return fail(found.error());
    versions[subject] = found->version;
  }
  return completed(*request.schema);
}

/// Checks that the application's schema is compatible with the chosen version. If it is itself a version of the
/// subject, the registry has already checked that.
Status checkStrictly(const WriterRequest& request, RegisteredSchema chosen, RegistryCall& call) {
  KLAMM_TRY_ASSIGN(const Schema own, withImports(request, call));
  if (chosen.version == 0 || chosen.subject != request.subject) {
    KLAMM_TRY_ASSIGN(chosen, call.lookUp(request.subject, chosen.schema, /*normalize=*/false));
  }
  const auto found = call.lookUp(request.subject, own, request.settings.normalize);
  if (found) return {};
  if (!call.schemaNotFound()) return fail(found.error());
  KLAMM_TRY_ASSIGN(const auto reasons, call.incompatibilities(request.subject, own, chosen.version));
  if (reasons.empty()) return {};
  return fail(ErrorCode::SerializationFailed,
              formatted("the schema is incompatible with version {} of subject '{}': {}", chosen.version,
                        request.subject, printableText(reasons.front())));
}

/// Fails if the schema has a rule for writers. Klamm does not run Confluent's rules, and ignoring one could send a
/// field unencrypted that must be encrypted.
Status refuseRules(const RegisteredSchema& chosen, const RegistryCall& call) {
  if (!call.rules().forWriters) return {};
  return fail(ErrorCode::SerializationFailed,
              formatted("cannot write with schema id {}: it has the rule '{}', and Klamm does not run rules", chosen.id,
                        *call.rules().forWriters));
}

/// Returns true if the registry has neither granted nor refused the request.
bool isInconclusive(const Error& error) {
  return error.retriable() || error.code() == ErrorCode::Cancelled || error.code() == ErrorCode::Wakeup;
}

/// Fetches a schema's references. An invalid one comes from the registry, so it is not an illegal argument.
Result<SchemaSource> sourceForWriting(const RegisteredSchema& stored, RegistryCall& call) {
  auto source = call.resolve(stored.schema, stored.subject);
  if (source || source.error().code() != ErrorCode::IllegalArgument) return source;
  return fail(ErrorCode::SerializationFailed,
              formatted("cannot write with schema id {}: {}", stored.id, source.error().context()));
}

Result<ResolvedSchema> chooseSchema(const WriterRequest& request, RegistryCall& call) {
  const WriterSettings& settings = request.settings;
  ResolvedSchema result;
  RegisteredSchema& chosen = result.registered;
  if (settings.usesOwnSchema()) {
    if (!request.schema) return fail(ErrorCode::InvalidClientConfig, "give a schema, or set use.latest.version=true");
    KLAMM_TRY_ASSIGN(const Schema own, withImports(request, call));
    KLAMM_TRY_ASSIGN(chosen, settings.choice == Choice::Register
                                 ? call.add(request.subject, own, settings.normalize)
                                 : call.lookUp(request.subject, own, settings.normalize));
    if (!call.rules().areKnown) {  // only the id came back, and the subject may have added rules
      const auto stored = call.byId({chosen.id}, request.subject);
      if (!stored && isInconclusive(stored.error())) return fail(stored.error());  // a writer may lack read access
    }
    KLAMM_TRY(refuseRules(chosen, call));
    if (request.needsSource) {
      KLAMM_TRY_ASSIGN(const RegisteredSchema stored, call.byId({chosen.id}, request.subject, request.serialized));
      KLAMM_TRY_ASSIGN(result.source, sourceForWriting(stored, call));
    }
  } else {
    KLAMM_TRY_ASSIGN(
        chosen, settings.choice == Choice::Id
                    ? call.byId({settings.id}, request.subject, request.serialized)
                    : call.version(request.subject, kLatestVersion, request.serialized ? "?format=serialized" : ""));
    KLAMM_TRY(refuseRules(chosen, call));
    KLAMM_TRY_ASSIGN(result.source, sourceForWriting(chosen, call));
    if (settings.strict && request.schema) KLAMM_TRY(checkStrictly(request, chosen, call));
  }
  if (settings.form == WireForm::Header && chosen.guid.empty()) {  // not every response includes it
    KLAMM_TRY_ASSIGN(const RegisteredSchema found, call.lookUp(request.subject, chosen.schema, settings.normalize));
    KLAMM_TRY(refuseRules(found, call));
    chosen.guid = found.guid;
  }
  return result;
}

/// Fails with SerializationFailed only if the registry says that this very id does not exist.
Result<ResolvedSchema> fetchSchema(const SchemaId& id, std::string_view subject, RegistryCall& call) {
  auto found = call.byId(id, subject);
  if (!found && call.schemaNotFound()) return fail(found.error());
  std::optional<std::string> readRule = call.rules().forReaders;
  auto source = found ? call.resolve(found->schema, found->subject) : fail(found.error());
  if (source) return ResolvedSchema{*std::move(found), *std::move(source), std::move(readRule)};
  const Error& error = source.error();
  if (isInconclusive(error)) return fail(error);
  return fail(ErrorCode::RegistryAccessFailed, (found ? "the schema with " + id.text() + ": " : "") + error.context());
}

}  // namespace

struct RegistryClient::Lookup {
  SchemaResult result = {};
  TimePoint startedAt = {};
  TimePoint heldUntil = {};  ///< a failure is repeated until then
  bool isMiss = false;
};

struct RegistryClient::Query {
  std::string key = {};
  const WriterRequest* writer = nullptr;  ///< null for a reader, which has the others
  SchemaId id = {};
  std::string_view subject = {};
  TimePoint receivedAt = {};
  IsInterrupted isInterrupted = {};
};

Result<std::shared_ptr<RegistryClient>> RegistryClient::create(const Config& config, RegistryEnvironment environment) {
  KLAMM_TRY_ASSIGN(const Config expanded, client::withVariablesExpanded(config));
  auto settings = RegistrySettings::from(expanded);
  if (!settings) return fail(hideExpanded(expanded.properties(), settings.error()));
  if (environment.http.target<decltype(&sendHttp)>() != nullptr) KLAMM_TRY(loadCurl());
  return std::make_shared<RegistryClient>(*std::move(settings), std::move(environment));
}

RegistryClient::RegistryClient(RegistrySettings settings, RegistryEnvironment environment)
    : connection_(std::move(settings), std::move(environment)),
      successes_(connection_.settings().cacheSize),
      failures_(connection_.settings().missCacheSize) {}

RegistryClient::SchemaResult RegistryClient::schemaOf(const SchemaId& id, std::string_view subject,
                                                      std::optional<TimePoint> receivedAt,
                                                      IsInterrupted isInterrupted) {
  return lookUpShared({.key = formatted("{} {}", id.text(), id.guid ? "" : subject),
                       .writer = nullptr,
                       .id = id,
                       .subject = subject,
                       .receivedAt = receivedAt.value_or(connection_.now()),
                       .isInterrupted = std::move(isInterrupted)});
}

RegistryClient::SchemaResult RegistryClient::writerSchema(const WriterRequest& request) {
  return lookUpShared({keyOf(request), &request});
}

RegistryClient::SchemaResult RegistryClient::lookUpShared(const Query& query) {
  RegistryCall call(connection_, query.isInterrupted);
  TimePoint notBefore;
  if (const auto known = awaitOrClaim(query, call.deadline(), notBefore)) {
    if (!known->result && !known->isMiss)
      KLAMM_TRY(
          connection_.sleepUntil(std::min(connection_.now() + kFailurePause, call.deadline()), query.isInterrupted));
    return known->result;
  }
  const auto releaseClaim = [this](const Query* ended) {
    const MutexLock lock(mutex_);
    running_.erase(ended->key);
    finished_.notifyAll();
  };
  const std::unique_ptr<const Query, decltype(releaseClaim)> claim(&query, releaseClaim);
  KLAMM_TRY(connection_.sleepUntil(notBefore, query.isInterrupted));

  Lookup lookup{.startedAt = connection_.now()};
  auto result =
      query.writer != nullptr ? chooseSchema(*query.writer, call) : fetchSchema(query.id, query.subject, call);
  if (!result && result.error().code() == ErrorCode::Wakeup) return fail(result.error());  // not for other threads
  lookup.result = result ? SchemaResult(std::make_shared<ResolvedSchema>(*std::move(result))) : fail(result.error());
  lookup.isMiss = !result && query.writer == nullptr && result.error().code() == ErrorCode::SerializationFailed;
  if (!lookup.isMiss) {
    // poll() tries each partition, and must not wait for the same slow failure each time.
    lookup.heldUntil = connection_.now() + std::clamp(connection_.now() - lookup.startedAt, kMinHold, kMaxHold);
  } else if (isFarFromAssigned(query, call)) {
    lookup.heldUntil = lookup.startedAt + connection_.settings().missTtl;
  }
  cacheResult(query, lookup, call.status());
  return lookup.result;
}

std::shared_ptr<const RegistryClient::Lookup> RegistryClient::awaitOrClaim(const Query& query, TimePoint deadline,
                                                                           TimePoint& notBefore) {
  const MutexLock lock(mutex_);
  // A subject can change, so a writer takes only a result that arrives while it waits.
  const auto stale = query.writer != nullptr ? successes_.find(query.key) : nullptr;
  while (true) {
    const TimePoint now = connection_.now();
    if (auto success = successes_.find(query.key); success && success != stale) return success;
    if (auto failure = failures_.find(query.key)) {
      if (now < failure->heldUntil && (!failure->isMiss || isPastKnownIds(query.id))) return failure;
      if (failure->isMiss && failure->startedAt > query.receivedAt) return failure;
      notBefore = failure->startedAt + kMissInterval;
    }
    if (query.writer == nullptr && outage_ && now < outage_->heldUntil) return outage_;
    if (running_.insert(query.key).second) return nullptr;
    // Another thread may claim the key first, so a new miss must end the wait too.
    const auto isOver = [&, before = failures_.find(query.key)]() KLAMM_REQUIRES(mutex_) {
      return !running_.contains(query.key) || failures_.find(query.key) != before;
    };
    const TimePoint end = systemClock().now() + (deadline - now);
    while (!finished_.waitUntil(mutex_, std::min(end, systemClock().now() + kInterruptCheck), isOver)) {
      if (query.isInterrupted && query.isInterrupted())
        return std::make_shared<Lookup>(Lookup{fail(ErrorCode::Wakeup)});
      if (systemClock().now() < end) continue;
      return std::make_shared<Lookup>(Lookup{fail(
          ErrorCode::RegistryUnavailable, "the schema registry did not respond within schema.registry.timeout.ms")});
    }
  }
}

void RegistryClient::cacheResult(const Query& query, Lookup lookup, int status) {
  const auto kept = std::make_shared<const Lookup>(std::move(lookup));
  const MutexLock lock(mutex_);
  KLAMM_CHECK(running_.contains(query.key));  // only the thread that has claimed a key stores its result
  KLAMM_CHECK(!kept->isMiss || (!kept->result && query.writer == nullptr));
  LruCache<Lookup>& cache = kept->result ? successes_ : failures_;
  cache.put(query.key, kept);
  if (kept->result) {
    highestId_ = std::max(highestId_.load(), (*kept->result)->registered.id);
    lastUnavailable_.clear();
  } else if (query.writer == nullptr && kept->result.error().retriable()) {
    const std::string schema = query.id.text();
    // A 500 or a malformed response may concern only this schema. Any other transient failure, or a second schema that
    // fails in a row, counts as an outage. All readers that miss the cache then fail without a request for a while.
    // Writers take no part in this, because a failed send is not repeated like a failed poll.
    const bool mayConcernOneSchema =
        (status == 500 || status == 200) && (lastUnavailable_.empty() || lastUnavailable_ == schema);
    if (!mayConcernOneSchema) outage_ = kept;
    lastUnavailable_ = schema;
  }
}

bool RegistryClient::isPastKnownIds(const SchemaId& id) const noexcept {
  return !id.guid && (id.number <= 0 || id.number - kIdMargin > highestId_);  // ids start at 1
}

/// Returns true if a missing id is so far above the assigned ones that the miss is safe to cache. This keeps a topic
/// full of garbage from causing one request for each record.
bool RegistryClient::isFarFromAssigned(const Query& query, RegistryCall& call) {
  const SchemaId& id = query.id;
  if (connection_.settings().missTtl == Duration::zero() || !isPastKnownIds(id)) return false;
  // This client may have seen only old ids, so ask whether lower ones exist. The nearer probe covers a registry whose
  // first id is large.
  for (const std::int32_t distance : {1, kIdMargin}) {
    if (id.number <= distance) break;
    if (call.byId({id.number - distance}, query.subject)) {
      const MutexLock lock(mutex_);
      highestId_ = std::max(highestId_.load(), id.number - distance);
    }
    if (!call.schemaNotFound()) return false;
  }
  return true;
}

}  // namespace klamm::serdes
