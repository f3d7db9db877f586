// Reads the input as a JAAS entry, and as messages of PLAIN and SCRAM. Line breaks separate the messages.

#include "fuzz/targets/fuzz.h"
#include "security/jaas_config.h"
#include "security/plain.h"
#include "security/scram.h"

namespace klamm::fuzz {
namespace {

void readJaas(std::string_view text) {
  if (const auto config = security::JaasConfig::parse(text); !config) demandTyped(config.error());
  if (const auto sections = security::parseJaasFile(text); !sections) demandTyped(sections.error());
  const auto quoted = security::JaasConfig::parse("M required a=" + security::jaasQuoted(text) + ";");
  demand(quoted && quoted->option("a") == text, "a quoted value does not read back");
}

/// The secrets are random, so no input may log in.
void attackServer(security::ServerMechanism& mechanism, std::string_view first, std::string_view second) {
  const auto server = mechanism.begin();
  for (const std::string_view message : {first, second}) {
    const auto step = server->evaluate(message);
    if (!step) {
      demandTyped(step.error());
      return;
    }
    demand(!step->identity, "a login without the password");
  }
}

void attackClient(std::string_view first, std::string_view second) {
  static const auto kPassword =
      security::scramPassword(security::Hash::Sha256, "user", security::randomNonce(), [] { return "a"; });
  const auto client = kPassword->begin("").value();
  for (const std::string_view challenge : {first, second}) {
    const auto next = client->respond(challenge);
    if (!next) {
      demandTyped(next.error());
      return;
    }
    demand(next->has_value(), "a server without the credential was accepted");
  }
}

}  // namespace

void run(BytesView input) {
  static const auto kPlain = security::plainServer({"M", {{"user_user", security::randomNonce()}}});
  static const security::ScramCredential kStored{.salt = "salt",
                                                 .storedKey = security::randomBytes(32),
                                                 .serverKey = security::randomBytes(32),
                                                 .iterations = 4096};
  static const auto kScram =
      security::scramServer(security::Hash::Sha256, [](const std::string&) { return kStored; }, [] { return "b"; });
  const std::string_view text = asText(input);
  const std::string_view first = text.substr(0, text.find('\n'));
  const std::string_view second = text.substr(std::min(first.size() + 1, text.size()));
  readJaas(text);
  attackServer(*kPlain, first, second);
  attackServer(*kScram, first, second);
  attackClient(first, second);
}

}  // namespace klamm::fuzz
