#pragma once
// Smart pointers and helpers for OpenSSL objects. Private to this directory and to security/.

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <memory>
#include <new>
#include <string>
#include <string_view>

namespace klamm::net {

template <auto Free>
struct OpenSslFree {
  template <class T>
  void operator()(T* object) const noexcept {
    Free(object);
  }
};

template <class T, auto Free>
using Owner = std::unique_ptr<T, OpenSslFree<Free>>;

using BioOwner = Owner<BIO, &BIO_free>;
using CertificateOwner = Owner<X509, &X509_free>;
using KeyOwner = Owner<EVP_PKEY, &EVP_PKEY_free>;
using SslOwner = Owner<SSL, &SSL_free>;
using ContextOwner = Owner<SSL_CTX, &SSL_CTX_free>;

/// Returns a BIO that reads `text`, which must outlive it.
[[nodiscard]] inline BioOwner memoryBio(std::string_view text) {
  return BioOwner(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

/// Returns the next certificate in the PEM text, or null at the end. It may be a TRUSTED CERTIFICATE.
[[nodiscard]] inline CertificateOwner nextCertificate(BIO* bio) {
  char noPassword[] = "";  // otherwise OpenSSL could prompt on the terminal
  return CertificateOwner(PEM_read_bio_X509_AUX(bio, nullptr, nullptr, noPassword));
}

/// Returns what `print` writes to the BIO that it gets.
template <class Print>
[[nodiscard]] std::string textOf(Print print) {
  const BioOwner bio(BIO_new(BIO_s_mem()));
  if (!bio) throw std::bad_alloc();
  print(bio.get());
  char* text = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &text);
  return {text, static_cast<std::size_t>(size)};
}

}  // namespace klamm::net
