// Reads the stores in the fuzzer's corpus, which keytool and openssl have made. They hold the key of "leaf" and its
// chain through "middle" to "root". In keytool.*, "root" is also a trusted entry.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/provider.h>

#include "base/read_file.h"
#include "net/tls/context.h"
#include "net/tls/java_store.h"
#include "net/tls/openssl.h"
#include "net/tls/subject.h"

namespace klamm::net {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::UnorderedElementsAre;

std::string storeFile(const std::string& name) {
  return readFile(KLAMM_SOURCE_DIR "/tests/fuzz/corpus/java_store/" + name).value();
}

std::vector<std::string> subjectsIn(const std::string& pem) {
  const BioOwner bio(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  std::vector<std::string> subjects;
  while (const CertificateOwner certificate{PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr)})
    subjects.push_back(subjectOf(X509_get_subject_name(certificate.get())));
  return subjects;
}

std::string storeError(const std::string& name, const StoreAccess& access) {
  const auto store = readJavaStore(storeFile(name), access);
  return store ? "accepted" : store.error().context();
}

TEST(JavaStore, YieldsTheKeyAndItsChainInOrder) {
  const std::pair<const char*, StoreAccess> stores[] = {{"openssl.p12", {true, "secret"}},
                                                        {"legacy.p12", {true, "secret", "secret"}},
                                                        {"keytool.p12", {true, "secret"}},
                                                        {"unencrypted.p12", {true}},
                                                        {"empty-password.p12", {true}},
                                                        {"one-password.jks", {true, "secret"}},
                                                        {"keytool.jks", {true, "secret", "schlüssel"}}};
  for (const auto& [name, access] : stores) {
    const auto store = readJavaStore(storeFile(name), access);
    ASSERT_TRUE(store) << name << ": " << store.error().context();
    EXPECT_THAT(subjectsIn(store->certificateChain), ElementsAre("CN=leaf", "CN=middle", "CN=root")) << name;
    const TlsSettings settings{
        .trusted = store->trusted, .certificateChain = store->certificateChain, .privateKey = store->privateKey};
    EXPECT_TRUE(TlsContext::make(settings, TlsRole::Server, ErrorCode::InvalidConfig)) << name;
  }
  EXPECT_EQ(OSSL_PROVIDER_available(nullptr, "legacy"), 0) << "RC2 must stay off for the rest of the process";
}

TEST(JavaStore, DoesNotTrustTheIssuersOfItsOwnKey) {
  const auto trusted = [](const char* name, const char* password) {
    return subjectsIn(readJavaStore(storeFile(name), {false, password}).value().trusted);
  };
  EXPECT_THAT(trusted("openssl.p12", "secret"), ElementsAre("CN=leaf"));
  EXPECT_THAT(trusted("keytool.p12", "secret"), UnorderedElementsAre("CN=leaf", "CN=root"));
  EXPECT_THAT(trusted("keytool.jks", ""), UnorderedElementsAre("CN=leaf", "CN=root"));
  EXPECT_THAT(trusted("certificates.p12", "secret"), UnorderedElementsAre("CN=middle", "CN=root"));
}

TEST(JavaStore, NamesThePasswordAtFault) {
  for (const char* name : {"keytool.p12", "one-password.jks"}) {
    EXPECT_THAT(storeError(name, {true, "guess"}), HasSubstr("ssl.keystore.password is wrong"));
    EXPECT_THAT(storeError(name, {false, "guess"}), HasSubstr("ssl.truststore.password is wrong"));
    EXPECT_THAT(storeError(name, {true}), HasSubstr("set ssl.keystore.password"));
    EXPECT_THAT(storeError(name, {true, "secret", "guess"}), HasSubstr("is ssl.key.password correct?"));
  }
  EXPECT_THAT(storeError("keytool.p12", {false}), HasSubstr("set ssl.truststore.password"));
  EXPECT_THAT(storeError("keytool.jks", {true, "secret"}), HasSubstr("set ssl.key.password"));
  EXPECT_THAT(storeError("certificates.p12", {true, "secret"}), HasSubstr("has no private key"));
}

TEST(JavaStore, BoundsTheIterationsOfTheWholeFile) {
  EXPECT_EQ(storeError("openssl.p12", {.needsKey = true, .password = "secret", .keyPassword = "", .maxIterations = 30}),
            "accepted");
  EXPECT_THAT(
      storeError("openssl.p12", {.needsKey = true, .password = "secret", .keyPassword = "", .maxIterations = 29}),
      HasSubstr("more than 29 iterations"));
}

TEST(JavaStore, RefusesEveryTruncatedFile) {
  for (const char* name : {"keytool.jks", "unencrypted.p12"}) {
    const std::string bytes = storeFile(name);
    ASSERT_TRUE(readJavaStore(bytes, {}));
    for (std::size_t size = 0; size < bytes.size(); ++size)
      ASSERT_FALSE(readJavaStore(bytes.substr(0, size), {})) << name << " cut at " << size;
  }
}

}  // namespace
}  // namespace klamm::net
