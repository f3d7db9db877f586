// Uses its own OpenSSL and fmt beside those in Klamm's archive. The first argument is the address of a TLS listener.

#include <fmt/format.h>
#include <klamm/producer.h>
#include <openssl/ssl.h>

#include <memory>
#include <string>

int main(int count, char** words) {
  if (count != 2) return 9;
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()), &SSL_CTX_free);
  const std::unique_ptr<BIO, decltype(&BIO_free_all)> own(BIO_new_ssl_connect(context.get()), &BIO_free_all);
  BIO_set_conn_hostname(own.get(), words[1]);
  if (BIO_do_handshake(own.get()) != 1) return 1;

  klamm::Producer<std::string, std::string> producer(
      {{"bootstrap.servers", words[1]}, {"security.protocol", "SSL"}, {"compression.type", "zstd"}});
  const auto sent = producer.send({.topic = "neighbours", .value = fmt::format("{:>500}", "tea")}).get();
  fmt::print("offset {} beside {}\n", sent.offset, OpenSSL_version(OPENSSL_VERSION));
  return OpenSSL_version_num() == OPENSSL_VERSION_NUMBER ? 0 : 2;
}
