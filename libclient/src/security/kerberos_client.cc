
#include <algorithm>
#include <utility>

#include "base/clock.h"
#include "base/fork_guard.h"
#include "base/format.h"
#include "base/text.h"
#include "base/time_limit.h"
#include "security/kerberos.h"
#include "security/kerberos_library.h"
#include "security/kerberos_tokens.h"

#ifdef KLAMM_HAS_GSSAPI

namespace klamm::security {
namespace kerberos {
namespace {

/// Krb5LoginModule's options, and the service's name.
struct LoginOptions {
  std::string service = {};
  std::string principal = {};
  std::optional<std::string> ticketCache = {};  ///< set if useTicketCache is true; empty for the default
  std::optional<std::string> keyTab = {};       ///< set if useKeyTab is true; empty for the default
};

[[nodiscard]] std::unexpected<Error> explained(std::string_view summary, const Error& error) {
  return fail(error.code(), formatted("{}: {}", summary, error.context()));
}

class GssapiClient final : public SaslClient {
 public:
  GssapiClient(GssHandle<gss_cred_id_t> credential, GssHandle<gss_name_t> service)
      : credential_(std::move(credential)), service_(std::move(service)) {}

  /// Asks the KDC for a service ticket, unless the cache has one.
  [[nodiscard]] Status start() {
    KLAMM_TRY_ASSIGN(first_, advance({}, GSS_S_CONTINUE_NEEDED));
    return {};
  }

  std::string firstMessage() override { return first_; }

  Result<std::optional<std::string>> respond(std::string_view challenge) override {
    ++challenges_;
    if (challenges_ > 2) return std::optional<std::string>();
    const ForkGuard noFork;
    Result<std::string> message = challenges_ == 1 ? checkProof(challenge) : chooseLayer(challenge);
    if (message) return std::optional(*std::move(message));
    return fail(ErrorCode::SaslAuthenticationFailed,
                "the broker's Kerberos response is not valid: " + message.error().context());
  }

 private:
  [[nodiscard]] Result<std::string> advance(std::string_view challenge, OM_uint32 expected) {
    OM_uint32 minor = 0;
    gss_buffer_desc input = bufferOf(challenge);
    GssHandle<gss_buffer_desc> output;
    const OM_uint32 major =
        library().gss_init_sec_context(&minor, credential_.get(), context_.out(), service_.get(), mechanism(),
                                       GSS_C_MUTUAL_FLAG | GSS_C_SEQUENCE_FLAG | GSS_C_INTEG_FLAG, 0, nullptr, &input,
                                       nullptr, output.out(), nullptr, nullptr);
    if (major != expected) return gssFailure(major, minor);
    return bytesOf(output);
  }

  [[nodiscard]] Result<std::string> checkProof(std::string_view proof) {
    if (!isReplyToken(proof)) return fail(ErrorCode::SaslAuthenticationFailed, "it is malformed");
    return advance(proof, GSS_S_COMPLETE);
  }

  [[nodiscard]] Result<std::string> chooseLayer(std::string_view offer) {
    KLAMM_TRY(checkNoSecurityLayer(context_.get(), offer));
    return signNoSecurityLayer(context_.get());
  }

  const GssHandle<gss_cred_id_t> credential_;
  const GssHandle<gss_name_t> service_;
  GssHandle<gss_ctx_id_t> context_;
  std::string first_;
  int challenges_ = 0;
};

/// The times of a ticket, in milliseconds since 1970.
struct TicketTimes {
  std::int64_t start = 0;
  std::int64_t end = 0;
  std::int64_t renewUntil = 0;
};

[[nodiscard]] TicketTimes timesOf(const krb5_creds& ticket) {
  const auto millis = [](krb5_timestamp time) { return std::int64_t{static_cast<std::uint32_t>(time)} * 1000; };
  const krb5_ticket_times& times = ticket.times;
  return {millis(times.starttime != 0 ? times.starttime : times.authtime), millis(times.endtime),
          millis(times.renew_till)};
}

/// A ticket cache in memory, with a ticket-granting ticket. The library adds the service tickets to it.
class TicketCache final : public Credential {
 public:
  TicketCache(Context context, std::string service) : context_(std::move(context)), service_(std::move(service)) {}
  ~TicketCache() override {
    const ForkGuard noFork;
    if (cache_ != nullptr) library().krb5_cc_destroy(context_.get(), cache_);
  }
  TicketCache(const TicketCache&) = delete;
  TicketCache& operator=(const TicketCache&) = delete;

  /// Logs in to the KDC, and keeps the ticket in memory.
  [[nodiscard]] Status logIn(const LoginOptions& options) {
    const Library& k = library();
    KLAMM_TRY_ASSIGN(const auto principal, parse(options.principal));
    krb5_keytab keytab = nullptr;
    KLAMM_TRY(context_.check(options.keyTab->empty()
                                 ? k.krb5_kt_default(context_.get(), &keytab)
                                 : k.krb5_kt_resolve(context_.get(), options.keyTab->c_str(), &keytab)));
    const auto keytabOwner = context_.own(keytab, k.krb5_kt_close);
    krb5_creds ticket = {};
    const auto ticketOwner = context_.own(&ticket, k.krb5_free_cred_contents);
    KLAMM_TRY(context_.check(
        k.krb5_get_init_creds_keytab(context_.get(), &ticket, principal.get(), keytab, 0, nullptr, nullptr)));
    KLAMM_TRY_ASSIGN(cache_, cacheInMemory(ticket));
    end_ = timesOf(ticket).end;
    return {};
  }

  /// Copies the cache that kinit has filled. As in Java, changes to that cache count only from the next refresh.
  [[nodiscard]] Status open(const LoginOptions& options) {
    const Library& k = library();
    krb5_ccache source = nullptr;
    KLAMM_TRY(context_.check(options.ticketCache->empty()
                                 ? k.krb5_cc_default(context_.get(), &source)
                                 : k.krb5_cc_resolve(context_.get(), options.ticketCache->c_str(), &source)));
    const auto sourceOwner = context_.own(source, k.krb5_cc_close);
    krb5_principal owner = nullptr;
    KLAMM_TRY(context_.check(k.krb5_cc_get_principal(context_.get(), source, &owner)));
    const Principal ownerOwner(owner, {context_.get()});
    if (!options.principal.empty()) {
      KLAMM_TRY_ASSIGN(const auto wanted, parse(options.principal));
      if (k.krb5_principal_compare(context_.get(), owner, wanted.get()) == 0)
        return fail(ErrorCode::SaslAuthenticationFailed, "it belongs to another principal than " + options.principal);
    }
    KLAMM_TRY(context_.check(k.krb5_cc_new_unique(context_.get(), "MEMORY", nullptr, &cache_)));
    KLAMM_TRY(context_.check(k.krb5_cc_initialize(context_.get(), cache_, owner)));
    KLAMM_TRY(context_.check(k.krb5_cc_copy_creds(context_.get(), source, cache_)));
    KLAMM_TRY_ASSIGN(const TicketTimes times, longestTicket());
    const std::int64_t now = systemClock().wallMillis();
    end_ = times.end;
    // If the renewal fails while the ticket is still valid, the next refresh tries again.
    if (times.renewUntil > times.end && now - times.start > (times.end - times.start) / 2) (void)renew(owner, source);
    if (end_ <= now) return fail(ErrorCode::SaslAuthenticationFailed, "the ticket has expired");
    if (options.keyTab && end_ - now < (times.end - times.start) / 2)
      return fail(ErrorCode::SaslAuthenticationFailed, "the keytab gives a ticket that lasts longer");
    return {};
  }

  Result<std::unique_ptr<SaslClient>> begin(std::string_view host) const override {
    const ForkGuard noFork;
    auto client = start(host);
    if (client) return client;
    return explained(formatted("cannot get a Kerberos ticket for {}/{}", service_, host), client.error());
  }
  Blocking beginBlocks() const noexcept override { return Blocking::Abandoned; }
  std::optional<std::int64_t> expiresAt() const noexcept override { return end_; }

 private:
  struct FreePrincipal {
    krb5_context context;
    void operator()(krb5_principal principal) const { library().krb5_free_principal(context, principal); }
  };
  using Principal = std::unique_ptr<krb5_principal_data, FreePrincipal>;

  [[nodiscard]] Result<Principal> parse(const std::string& name) const {
    krb5_principal principal = nullptr;
    KLAMM_TRY(context_.check(library().krb5_parse_name(context_.get(), name.c_str(), &principal)));
    return Principal(principal, {context_.get()});
  }

  [[nodiscard]] Result<krb5_ccache> cacheInMemory(krb5_creds& ticket) const {
    const Library& k = library();
    krb5_ccache cache = nullptr;
    KLAMM_TRY(context_.check(k.krb5_cc_new_unique(context_.get(), "MEMORY", nullptr, &cache)));
    auto owner = context_.own(cache, k.krb5_cc_destroy);
    KLAMM_TRY(context_.check(k.krb5_cc_initialize(context_.get(), cache, ticket.client)));
    KLAMM_TRY(context_.check(k.krb5_cc_store_cred(context_.get(), cache, &ticket)));
    return owner.release();
  }

  /// Returns the times of the ticket that lasts longest, which is the one that kinit stored.
  [[nodiscard]] Result<TicketTimes> longestTicket() const {
    const Library& k = library();
    krb5_cc_cursor cursor = nullptr;
    KLAMM_TRY(context_.check(k.krb5_cc_start_seq_get(context_.get(), cache_, &cursor)));
    TicketTimes latest;
    for (krb5_creds ticket = {}; k.krb5_cc_next_cred(context_.get(), cache_, &cursor, &ticket) == 0;) {
      if (k.krb5_is_config_principal(context_.get(), ticket.server) == 0 && timesOf(ticket).end > latest.end)
        latest = timesOf(ticket);
      k.krb5_free_cred_contents(context_.get(), &ticket);
    }
    k.krb5_cc_end_seq_get(context_.get(), cache_, &cursor);
    return latest;
  }

  /// Does what `kinit -R` does, which Java's client runs.
  [[nodiscard]] Status renew(krb5_principal owner, krb5_ccache source) {
    const Library& k = library();
    krb5_creds ticket = {};
    const auto ticketOwner = context_.own(&ticket, k.krb5_free_cred_contents);
    KLAMM_TRY(context_.check(k.krb5_get_renewed_creds(context_.get(), &ticket, owner, cache_, nullptr)));
    KLAMM_TRY_ASSIGN(krb5_ccache copy, cacheInMemory(ticket));
    k.krb5_cc_destroy(context_.get(), std::exchange(cache_, copy));
    end_ = timesOf(ticket).end;
    KLAMM_TRY_ASSIGN(krb5_ccache renewed, cacheInMemory(ticket));
    auto renewedOwner = context_.own(renewed, k.krb5_cc_destroy);
    KLAMM_TRY(context_.check(k.krb5_cc_move(context_.get(), renewed, source)));
    (void)renewedOwner.release();  // the move has destroyed it
    return {};
  }

  [[nodiscard]] Result<std::unique_ptr<SaslClient>> start(std::string_view host) const {
    // These two calls only read the handle, so several threads may make them.
    const std::string cache = formatted("{}:{}", library().krb5_cc_get_type(context_.get(), cache_),
                                        library().krb5_cc_get_name(context_.get(), cache_));
    KLAMM_TRY_ASSIGN(auto credential, acquire(GSS_C_INITIATE, GSS_C_NO_NAME, cache));
    KLAMM_TRY_ASSIGN(auto service, importName(formatted("{}@{}", service_, host), NameType::ServiceAtHost));
    auto client = std::make_unique<GssapiClient>(std::move(credential), std::move(service));
    KLAMM_TRY(client->start());
    return client;
  }

  const Context context_;
  const std::string service_;
  krb5_ccache cache_ = nullptr;
  std::int64_t end_ = 0;
};

class TicketSource final : public CredentialSource {
 public:
  explicit TicketSource(LoginOptions options) : options_(std::move(options)) {}

  /// As in Java, a valid ticket in the cache goes before the keytab.
  Result<std::shared_ptr<const Credential>> obtain(const std::atomic<bool>&) const override {
    const ForkGuard noFork;
    if (options_.ticketCache) {
      auto cached = ticketsFrom(&TicketCache::open);
      if (cached) return cached;
      if (!options_.keyTab) return explained("cannot use the Kerberos ticket cache (run kinit)", cached.error());
    }
    auto fresh = ticketsFrom(&TicketCache::logIn);
    if (fresh) return fresh;
    return explained(formatted("cannot log in to Kerberos as {}", options_.principal), fresh.error());
  }
  Blocking obtainBlocks() const noexcept override { return Blocking::Abandoned; }

 private:
  [[nodiscard]] Result<std::shared_ptr<const Credential>> ticketsFrom(
      Status (TicketCache::*fill)(const LoginOptions&)) const {
    KLAMM_TRY_ASSIGN(Context context, Context::make());
    auto tickets = std::make_shared<TicketCache>(std::move(context), options_.service);
    KLAMM_TRY(((*tickets).*fill)(options_));
    return tickets;
  }

  const LoginOptions options_;
};

/// Most users who get here have left out sasl.mechanism.
[[nodiscard]] Status checkLoginModule(const JaasConfig& jaas) {
  const std::string_view module = jaas.moduleName();
  if (module == "Krb5LoginModule") return {};
  constexpr std::pair<std::string_view, std::string_view> kMechanismOf[] = {
      {"PlainLoginModule", "PLAIN"},
      {"ScramLoginModule", "SCRAM-SHA-256 or SCRAM-SHA-512"},
      {"OAuthBearerLoginModule", "OAUTHBEARER"},
      {"IAMLoginModule", "AWS_MSK_IAM"}};
  std::string advice = "to your cluster's mechanism, or set sasl.jaas.config to Krb5LoginModule with its options";
  for (const auto& [name, mechanism] : kMechanismOf)
    if (name == module) advice = formatted("to {}, which goes with {}", mechanism, name);
  return fail(ErrorCode::InvalidClientConfig,
              "sasl.mechanism is GSSAPI (Kerberos), its default, but sasl.jaas.config has no Kerberos login: set "
              "sasl.mechanism " +
                  advice);
}

[[nodiscard]] Result<LoginOptions> loginOptionsOf(const LookUp& lookUp, const JaasConfig& jaas) {
  const auto refuse = [](const char* reason) { return fail(ErrorCode::InvalidClientConfig, reason); };
  const auto placeIf = [&](std::string_view flag, std::string_view place) -> std::optional<std::string> {
    if (lowerCase(jaas.option(flag).value_or("")) != "true") return std::nullopt;
    return placeNamed(jaas.option(place).value_or(""));
  };
  const std::string service(trimmed(lookUp("sasl.kerberos.service.name").value_or("")));
  LoginOptions options{.service = jaas.option("serviceName").value_or(service),
                       .principal = jaas.option("principal").value_or(""),
                       .ticketCache = placeIf("useTicketCache", "ticketCache"),
                       .keyTab = placeIf("useKeyTab", "keyTab")};
  if (options.service.empty())
    return refuse("GSSAPI needs the first part of the brokers' principals: set sasl.kerberos.service.name=kafka");
  if (!service.empty() && service != options.service)
    return refuse("sasl.kerberos.service.name differs from serviceName in sasl.jaas.config: remove one");
  if (!options.ticketCache && !options.keyTab)
    return refuse("sasl.jaas.config: Krb5LoginModule needs useKeyTab=true or useTicketCache=true");
  if (options.keyTab && (options.principal.empty() || options.principal == "*"))
    return refuse("sasl.jaas.config: useKeyTab=true needs principal=\"NAME@REALM\"");
  return options;
}

}  // namespace
}  // namespace kerberos

Status configureKerberos(const SaslInputs& inputs, const JaasConfig& jaas, SaslSettings& settings) {
  KLAMM_TRY(kerberos::checkLoginModule(jaas));
  KLAMM_TRY_ASSIGN(auto options, kerberos::loginOptionsOf(inputs.lookUp, jaas));
  KLAMM_TRY(kerberos::load());
  settings.source = std::make_shared<kerberos::TicketSource>(std::move(options));
  const auto number = [&](std::string_view key) {
    return parseDecimal<double>(inputs.lookUp(key).value_or("")).value_or(0);
  };
  settings.refresh.windowFactor = number("sasl.kerberos.ticket.renew.window.factor");
  settings.refresh.windowJitter = number("sasl.kerberos.ticket.renew.jitter");
  settings.refresh.minPeriod = withinLimit(Millis(
      parseDecimal<std::int64_t>(inputs.lookUp("sasl.kerberos.min.time.before.relogin").value_or("")).value_or(0)));
  settings.refresh.buffer = {};
  return {};
}

}  // namespace klamm::security

#endif
