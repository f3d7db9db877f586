#pragma once
// Fakes for the tests of token sources.

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "security/sasl.h"
#include "security/token_endpoint.h"
#include "support/fakes/manual_clock.h"

namespace klamm::security {

/// Records HTTP requests and answers them by URL. Threading: one thread.
class FakeProvider : public testing::Test {
 protected:
  FakeProvider() { std::filesystem::create_directories(folder); }
  ~FakeProvider() override { std::filesystem::remove_all(folder); }

  TokenDependencies dependencies() {
    return {&clock, [this](const HttpRequest& request, const std::atomic<bool>&) -> Result<HttpResponse> {
              requests.push_back(request);
              if (responses.contains(request.url)) return responses.at(request.url);
              return fail(ErrorCode::NetworkException, "cannot reach " + request.url);
            }};
  }

  /// Returns the file's path.
  std::string write(const std::string& name, const std::string& text) const {
    std::filesystem::create_directories((folder / name).parent_path());
    std::ofstream(folder / name) << text;
    return folder / name;
  }

  /// Returns the first message of a login with a fresh credential, or the error.
  std::string logIn(const CredentialSource& source, std::string_view host = "broker") {
    const auto credential = source.obtain(false);
    if (!credential) return describe(credential.error());
    expiresAt = (*credential)->expiresAt().value_or(-1);
    const auto client = (*credential)->begin(host);
    return client ? (*client)->firstMessage() : describe(client.error());
  }

  static std::string describe(const Error& error) {
    return (error.code() == ErrorCode::NetworkException ? "retry: " : "refused: ") + error.context();
  }

  const std::filesystem::path folder = testing::TempDir() + "klamm-tokens-" + std::to_string(::getpid());
  test::ManualClock clock;
  std::map<std::string, HttpResponse> responses;
  std::vector<HttpRequest> requests;
  std::int64_t expiresAt = 0;
};

}  // namespace klamm::security
