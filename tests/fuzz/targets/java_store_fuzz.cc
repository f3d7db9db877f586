// Reads the input as a JKS or PKCS12 store. Without a password, nothing checks the file's integrity, so a changed byte
// reaches the parsers. The files in the corpus have the password "secret".

#include "fuzz/targets/fuzz.h"
#include "net/tls/java_store.h"

void klamm::fuzz::run(BytesView input) {
  for (const bool needsKey : {false, true}) {
    for (const char* password : {"", "secret"}) {
      const auto store = net::readJavaStore(asText(input), {needsKey, password, "secret", 20'000});
      if (!store) demandTyped(store.error());
      if (store) demand(needsKey != store->privateKey.empty(), "only a key store yields a key");
    }
  }
}
