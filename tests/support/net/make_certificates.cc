// Writes the certificates of certificates.h as PEM files, for tests in other languages.
//
// usage: klamm-test-certificates DIRECTORY
// Writes ca.pem and stranger.pem; server.pem, client.pem and others as Kafka PEM key stores; and client-encrypted.pem,
// whose key has the password "secret". no-ca.pem has no basicConstraints.

#include <filesystem>
#include <fstream>
#include <iostream>

#include "support/net/certificates.h"

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: klamm-test-certificates DIRECTORY\n";
    return 2;
  }
  const std::filesystem::path directory(argv[1]);
  std::filesystem::create_directories(directory);
  const klamm::test::Certificates all;
  const auto write = [&directory](const char* name, const std::string& text) {
    std::ofstream(directory / name, std::ios::binary) << text;
  };
  write("ca.pem", all.authority.certificate());
  write("stranger.pem", all.stranger.certificate());
  write("server.pem", all.server.keystore());
  write("client.pem", all.client.keystore());
  write("client-encrypted.pem", klamm::test::encryptedKey(all.client.key, "secret") + all.client.certificate);
  write("expired.pem", all.expired.keystore());
  write("wrong-name.pem", all.wrongName.keystore());
  write("self-signed.pem", all.selfSignedServer.keystore());
  write("strange-client.pem", all.strangeClient.keystore());
  write("no-ca.pem", klamm::test::Authority("alice", /*hasBasicConstraints=*/false).certificate());
  return 0;
}
