// Reads the input as a JKS or PKCS12 store. Without a password, nothing checks the file's integrity, so a changed byte
// reaches the parsers. The files in the corpus have the password "secret". Also reads it as the name in a peer's
// certificate.

#include "fuzz/targets/fuzz.h"
#include "net/tls/java_store.h"
#include "net/tls/openssl.h"
#include "net/tls/subject.h"

void klamm::fuzz::run(BytesView input) {
  const auto* der = reinterpret_cast<const unsigned char*>(input.data());
  const net::Owner<X509_NAME, &X509_NAME_free> name(d2i_X509_NAME(nullptr, &der, static_cast<long>(input.size())));
  if (name) demand(net::subjectOf(name.get()).find('\0') == std::string::npos, "a user name has a NUL");
  for (const bool needsKey : {false, true}) {
    for (const char* password : {"", "secret"}) {
      const auto store = net::readJavaStore(
          asText(input),
          {.needsKey = needsKey, .password = password, .keyPassword = "secret", .maxIterations = 20'000});
      if (!store) demandTyped(store.error());
      if (store) demand(needsKey != store->privateKey.empty(), "only a key store yields a key");
    }
  }
}
