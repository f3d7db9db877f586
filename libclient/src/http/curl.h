#pragma once
// The calls into libcurl. Use them through http.h. Threading: any thread.

#include <atomic>

#include "http/client.h"

namespace klamm {

/// Fails with InvalidClientConfig and a message that names the package to install.
[[nodiscard]] Status loadCurl();
/// Like sendHttp(), but an error has only the cause.
[[nodiscard]] Result<HttpResponse> sendWithCurl(const HttpRequest& request, const std::atomic<bool>& cancelled);

}  // namespace klamm
