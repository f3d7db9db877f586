// Runs GSSAPI logins through MIT Kerberos, with a keytab and valid tickets, and lets the input damage them. The library
// reports no coverage, so the input is a list of edits to logins that would otherwise succeed:
//
//     part (1 byte) | offset (2) | bytes to remove (1) | bytes to insert (2) | those bytes
//
// Encrypted parts are edited before the encryption, as a peer with the session's key could do.

#include "base/format.h"
#include "fuzz/targets/fuzz.h"
#include "security/login/client_mechanisms.h"

#ifdef KLAMM_HAS_GSSAPI

#include <ctime>
#include <initializer_list>
#include <vector>

#include "authentication/principal_builder.h"
#include "base/shared_library.h"
#include "fuzz/targets/scratch_folder.h"
#include "security/kerberos.h"
#include "security/kerberos_library.h"

namespace klamm::fuzz {
namespace {

using namespace std::string_literals;
using Names = std::initializer_list<std::string>;

constexpr int kAes256 = 18;
constexpr std::string_view kRealm = "KLAMM.TEST";
constexpr std::string_view kServiceKey = "the key of the service, 32 bytes";
constexpr std::string_view kSessionKey = "the key of the session, 32 bytes";

/// The first four are messages. Anyone on the network could change them.
enum class Part : std::uint8_t {
  Request,
  Reply,
  Offer,
  Choice,
  ServiceName,
  Options,
  Layers,
  Ticket,
  UserName,
  Authenticator,
  Subkey,  ///< its type in one byte, then the key
  Checksum,
  AuthorizationData,
  End
};

class Edits {
 public:
  explicit Edits(Input input) {
    while (!input.empty()) {
      edits_.push_back({.part = Part(input.byte() % static_cast<int>(Part::End)),
                        .offset = input.uint16(),
                        .removed = input.byte(),
                        .inserted = asText(input.take(input.uint16()))});
    }
  }
  [[nodiscard]] std::string operator()(Part part, std::string bytes) const {
    for (const Edit& edit : edits_)
      if (edit.part == part) bytes.replace(edit.offset % (bytes.size() + 1), edit.removed, edit.inserted);
    return bytes;
  }
  [[nodiscard]] bool has(Part part) const { return std::ranges::count(edits_, part, &Edit::part) > 0; }
  [[nodiscard]] bool mayRename() const {
    return std::ranges::any_of(edits_, [](const Edit& edit) { return edit.part >= Part::Ticket; });
  }

 private:
  struct Edit {
    Part part;
    std::size_t offset;
    std::size_t removed;
    std::string_view inserted;
  };
  std::vector<Edit> edits_;
};

std::string bigEndian(std::size_t value, int size) {
  std::string bytes;
  while (size-- > 0) bytes += static_cast<char>(value >> (8 * size));
  return bytes;
}
std::string counted(std::string_view bytes, int size) { return bigEndian(bytes.size(), size).append(bytes); }

std::string der(int tag, std::string_view body) {
  const std::string length = body.size() < 128 ? bigEndian(body.size(), 1) : "\x83" + bigEndian(body.size(), 3);
  return static_cast<char>(tag) + length + std::string(body);
}
std::string integer(int value) { return der(2, bigEndian(static_cast<std::size_t>(value), value < 128 ? 1 : 3)); }
std::string octets(std::string_view bytes) { return der(4, bytes); }
std::string text(std::string_view bytes) { return der(27, bytes); }

/// Numbers the fields from 0, and leaves out the empty ones.
std::string sequence(Names fields) {
  std::string body;
  for (int tag = 0xa0; const std::string& field : fields) {
    if (!field.empty()) body += der(tag, field);
    ++tag;
  }
  return der(0x30, body);
}
std::string typed(int type, std::string_view bytes) { return sequence({integer(type), octets(bytes)}); }

std::string framed(const std::string& body) { return der(0x60, der(6, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02") + body); }

std::string principal(std::string_view name) {
  std::string components;
  while (!name.empty()) {
    const std::size_t end = std::min(name.find('/'), name.size());
    components += text(name.substr(0, end));
    name.remove_prefix(std::min(end + 1, name.size()));
  }
  return sequence({integer(1), der(0x30, components)});
}

std::string timeIn(int seconds) {
  const std::time_t then = std::time(nullptr) + seconds;
  char digits[16] = {};
  std::tm parts{};
  std::strftime(digits, sizeof(digits), "%Y%m%d%H%M%SZ", ::gmtime_r(&then, &parts));
  return der(24, digits);
}

/// Does the work of a KDC, and of peers that follow no rules.
class Forger {
 public:
  Forger() {
    const auto library = SharedLibrary::load(platform::kGssapi, "GSSAPI").value();
    demand(library.bind("krb5_c_encrypt", encrypt_) && library.bind("krb5_c_decrypt", decrypt_) &&
               library.bind("krb5_c_make_checksum", checksum_) &&
               library.bind("krb5_free_checksum_contents", freeChecksum_),
           "the library lacks a function");
  }

  [[nodiscard]] std::string ticket(const Edits& edit) const {
    const std::string secret = der(0x63, sequence({der(3, "\0\0\0\0\0"s), typed(kAes256, kSessionKey), text(kRealm),
                                                   user(edit), typed(1, ""), timeIn(0), "", timeIn(3600)}));
    return der(0x61, sequence({integer(5), text(kRealm), principal(edit(Part::ServiceName, "kafka/localhost")),
                               encrypted(kServiceKey, KRB5_KEYUSAGE_KDC_REP_TICKET, edit(Part::Ticket, secret))}));
  }

  /// Does not ask for the broker's proof, so the broker keeps the subkey, which equals the session's key.
  [[nodiscard]] std::string request(const Edits& edit) const {
    const std::string flags = edit(Part::Checksum, "\x10" + std::string(19, '\0') + "\x28\0\0\0"s);
    const std::string data = edit(Part::AuthorizationData, der(0x30, typed(129, der(0x30, integer(kAes256)))));
    const std::string authenticator =
        der(0x62, sequence({integer(5), text(kRealm), user(edit), typed(0x8003, flags), integer(0), timeIn(0),
                            subkey(edit), integer(0), der(0x30, typed(1, data))}));
    const std::string fields =
        sequence({integer(5), integer(14), der(3, edit(Part::Options, "\0\0\0\0\0"s)), ticket(edit),
                  encrypted(kSessionKey, KRB5_KEYUSAGE_AP_REQ_AUTH, edit(Part::Authenticator, authenticator))});
    return framed("\1\0"s + der(0x6e, fields));
  }

  /// Returns a hostile broker's proof, with another subkey. It takes the client's time from the real `proof`.
  [[nodiscard]] std::string reply(const Edits& edit, const std::string& proof) const {
    const std::string typeField = der(0xa0, integer(kAes256));
    const std::string cipher = proof.substr(proof.find(typeField) + typeField.size() + 4);  // all lengths are short
    std::string plain(cipher.size(), '\0');
    const krb5_keyblock key = keyOf(kSessionKey);
    const krb5_enc_data input{.magic = 0, .enctype = kAes256, .kvno = 0, .ciphertext = dataOf(cipher)};
    krb5_data output = dataOf(plain);
    demand(decrypt_(context_.get(), &key, KRB5_KEYUSAGE_AP_REP_ENCPART, nullptr, &input, &output) == 0,
           "cannot decrypt");
    const std::string micros = plain.substr(25, static_cast<std::size_t>(plain[24]));
    const std::string secret = der(0x7b, sequence({plain.substr(6, 17), micros, subkey(edit), integer(0)}));
    return framed("\2\0"s + der(0x6f, sequence({integer(5), integer(15),
                                                encrypted(kSessionKey, KRB5_KEYUSAGE_AP_REP_ENCPART, secret)})));
  }

  /// Returns a wrap token of RFC 4121.
  [[nodiscard]] std::string choice(const Edits& edit) const {
    constexpr int kInitiatorSeal = 24;
    const std::string layers = edit(Part::Layers, "\1\0\0\0"s);
    std::string header = "\5\4\0\xff"s + std::string(12, '\0');
    const std::string covered = layers + header;
    const krb5_keyblock key = keyOf(kSessionKey);
    const krb5_data data = dataOf(covered);
    krb5_checksum sum{};
    demand(checksum_(context_.get(), 0, &key, kInitiatorSeal, &data, &sum) == 0, "cannot sign");
    header[5] = static_cast<char>(sum.length);
    std::string token = header + layers + std::string(reinterpret_cast<char*>(sum.contents), sum.length);
    freeChecksum_(context_.get(), &sum);
    return token;
  }

 private:
  static std::string user(const Edits& edit) { return principal(edit(Part::UserName, "ann")); }
  static std::string subkey(const Edits& edit) {
    const std::string key = edit(Part::Subkey, char{kAes256} + std::string(kSessionKey));
    return key.empty() ? "" : typed(key[0] & 0x7f, key.substr(1));
  }
  static krb5_data dataOf(std::string_view bytes) {
    return {0, static_cast<unsigned>(bytes.size()), const_cast<char*>(bytes.data())};
  }
  static krb5_keyblock keyOf(std::string_view key) {
    return {.magic = 0,
            .enctype = kAes256,
            .length = static_cast<unsigned>(key.size()),
            .contents = reinterpret_cast<krb5_octet*>(dataOf(key).data)};
  }

  [[nodiscard]] std::string encrypted(std::string_view secret, int usage, const std::string& plain) const {
    std::string cipher(plain.size() + 64, '\0');
    const krb5_keyblock key = keyOf(secret);
    const krb5_data input = dataOf(plain);
    krb5_enc_data output{.magic = 0, .enctype = 0, .kvno = 0, .ciphertext = dataOf(cipher)};
    demand(encrypt_(context_.get(), &key, usage, nullptr, &input, &output) == 0, "cannot encrypt");
    return sequence({integer(kAes256), integer(1), octets(cipher.substr(0, output.ciphertext.length))});
  }

  const security::kerberos::Context context_ = security::kerberos::Context::make().value();
  decltype(&::krb5_c_encrypt) encrypt_ = nullptr;
  decltype(&::krb5_c_decrypt) decrypt_ = nullptr;
  decltype(&::krb5_c_make_checksum) checksum_ = nullptr;
  decltype(&::krb5_free_checksum_contents) freeChecksum_ = nullptr;
};

/// Returns a file in MIT's format, with the key of kafka/localhost.
std::string keytab() {
  return "\5\2" +
         counted(bigEndian(2, 2) + counted(kRealm, 2) + counted("kafka", 2) + counted("localhost", 2) +
                     bigEndian(1, 4) + bigEndian(0, 4) + '\1' + bigEndian(kAes256, 2) + counted(kServiceKey, 2),
                 4);
}

/// Returns a file in MIT's format, with ann's ticket for kafka/localhost.
std::string ticketCache(const std::string& ticket) {
  const auto name = [](Names components) {
    std::string bytes = bigEndian(1, 4) + bigEndian(components.size(), 4) + counted(kRealm, 4);
    for (const std::string& component : components) bytes += counted(component, 4);
    return bytes;
  };
  const auto now = static_cast<std::size_t>(std::time(nullptr));
  return "\5\4\0\0"s + name({"ann"}) + name({"ann"}) + name({"kafka", "localhost"}) + bigEndian(kAes256, 2) +
         counted(kSessionKey, 4) + bigEndian(now, 4) + bigEndian(now, 4) + bigEndian(now + 3600, 4) +
         std::string(17, '\0') + counted(ticket, 4) + counted("", 4);
}

class Realm {
 public:
  Realm() {
    const std::string settings = formatted(
        "[libdefaults]\ndefault_realm = {0}\ndns_lookup_kdc = false\ndns_canonicalize_hostname = false\n"
        "qualify_shortname = \"\"\n[domain_realm]\nlocalhost = {0}\n",
        kRealm);
    ::setenv("KRB5_CONFIG", folder_.write("krb5.conf", settings).c_str(), 1);
    ::setenv("KRB5RCACHETYPE", "none", 1);  // an input must not depend on the earlier ones
    const std::string keys = folder_.write("keytab", keytab());
    const auto namer = [](std::string_view name, std::string_view realm) {
      return broker::authentication::PrincipalBuilder().nameOfPrincipal(name, realm);
    };
    for (const char* name : {"kafka/localhost", "*"}) {
      const security::JaasConfig jaas{"Krb5LoginModule",
                                      {{"useKeyTab", "true"}, {"keyTab", keys}, {"principal", name}}};
      brokers_.push_back(security::kerberosServer(jaas, namer, {}).value());
    }
    forger_.emplace();
    demand(logIn(Edits(Input({}))) == 3, "a valid login is refused");
  }

  /// Tries three logins. Returns how many succeeded.
  int logIn(const Edits& edit) const {
    return int{forge(*brokers_[0], edit)} + int{forge(*brokers_[1], edit)} + int{useOurClient(edit)};
  }

 private:
  /// Passes a message in memory of its exact size, which must not change.
  template <class Receive>
  static auto deliver(const std::string& message, Receive receive) {
    const std::vector<char> bytes(message.begin(), message.end());
    auto result = receive(std::string_view(bytes.data(), bytes.size()));
    demand(std::ranges::equal(bytes, message), "the library has written to a received message");
    if (!result) demandTyped(result.error());
    return result;
  }

  static Result<security::SaslServer::Step> send(security::SaslServer& server, const Edits& edit, Part part,
                                                 const std::string& message) {
    auto step = deliver(edit(part, message), [&](std::string_view bytes) { return server.evaluate(bytes); });
    demand(!step || !step->identity || step->identity->name == "ann" || edit.mayRename(), "the user has changed");
    return step;
  }

  [[nodiscard]] bool forge(security::ServerMechanism& broker, const Edits& edit) const {
    const auto server = broker.begin();
    auto step = send(*server, edit, Part::Request, forger_->request(edit));
    // If an edit asks for the broker's proof, the broker ignores the next message.
    while (step && !step->identity) step = send(*server, edit, Part::Choice, forger_->choice(edit));
    return step && step->identity;
  }

  [[nodiscard]] bool useOurClient(const Edits& edit) const {
    const std::string jaas =
        formatted(R"(Krb5LoginModule required useTicketCache=true serviceName=kafka ticketCache="{}";)",
                  folder_.write("tickets", ticketCache(forger_->ticket(Edits(Input({}))))));
    const auto lookUp = [&](std::string_view key) {
      return key == "sasl.jaas.config" ? std::optional(jaas) : std::nullopt;
    };
    const auto tickets = security::saslSettings({"GSSAPI", lookUp}).value()->source->obtain({}).value();
    const auto client = tickets->begin("localhost").value();
    const auto server = brokers_[0]->begin();
    auto step = server->evaluate(client->firstMessage());
    if (step && edit.has(Part::Subkey)) step->challenge = forger_->reply(edit, step->challenge);
    for (const Part part : {Part::Reply, Part::Offer}) {
      if (!step) return false;
      const auto next =
          deliver(edit(part, step->challenge), [&](std::string_view bytes) { return client->respond(bytes); });
      if (!next) return false;
      step = part == Part::Reply ? server->evaluate(next->value()) : send(*server, edit, Part::Choice, next->value());
    }
    return step && step->identity;
  }

  const ScratchFolder folder_;
  std::vector<std::unique_ptr<security::ServerMechanism>> brokers_;
  std::optional<Forger> forger_;  ///< needs the library and its settings
};

}  // namespace

void run(BytesView input) {
  static const Realm realm;
  realm.logIn(Edits(Input(input)));
}

}  // namespace klamm::fuzz

#else

void klamm::fuzz::run(BytesView) { demand(false, "Klamm is built without MIT Kerberos"); }

#endif
