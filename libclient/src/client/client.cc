#include "client/client.h"

#include <exception>
#include <functional>
#include <memory>
#include <new>
#include <system_error>
#include <utility>

#include "base/health_board.h"
#include "base/mutex.h"
#include "base/platform/system.h"
#include "base/process.h"
#include "base/random.h"
#include "base/thread.h"
#include "client/config/routing.h"
#include "client/errors/cause.h"
#include "client/metadata/coordinator_driver.h"
#include "client/metadata/metadata_driver.h"
#include "client/network/socket_network_client.h"

namespace klamm::client {
namespace {

/// Members are declared in dependency order and destroyed in reverse.
class IoClient final : public Client {
 public:
  IoClient(ClientSettings settings, Log log) : settings_(std::move(settings)), log_(std::move(log)) {
    network_.onLost([this](NodeId) { metadata_.requestUpdate("a connection was lost"); });
    network_.onRebootstrap([this] { metadata_.forgetEpochs(); });
    network_.explainAdvertisedAddresses();
  }
  ~IoClient() override { IoClient::close(); }

  Status start() {
    try {
      thread_ = startThread([this] {
        platform::nameThread(settings_.threadName);
        if (const Status ran = attempt([this] { loop_->run(); }); !ran) failWith(ran.error());
      });
    } catch (const std::system_error& error) {
      return fail(ErrorCode::IoFailed, std::string("starting the I/O thread: ") + error.what());
    }
    return {};
  }

  const ClientSettings& settings() const override { return settings_; }
  const Log& log() const override { return log_; }
  net::Loop& loop() override { return *loop_; }
  NetworkClient& network() override { return network_; }
  Metadata& metadata() override { return metadata_; }
  CoordinatorFinder& coordinators() override { return coordinators_; }

  void onFailure(std::function<void(const Error&)> hook) override {
    loop_->post([this, held = std::make_shared<decltype(hook)>(std::move(hook))] { onFailure_ = std::move(*held); });
  }

  void close() override {
    const MutexLock lock(closeMutex_);
    if (!thread_.joinable()) return;
    try {
      loop_->post([this] {
        shutDown(ErrorCode::Closed);
        loop_->post([this] { loop_->stop(); });  // after the tasks that the callbacks have posted
      });
    } catch (const std::bad_alloc&) {  // no memory for an orderly shutdown
      loop_->stop();
    }
    thread_.join();
  }

 private:
  /// Returns a fatal error if `work` throws.
  template <class Work>
  Status attempt(Work work) noexcept {
    try {
      work();
      return {};
    } catch (const std::bad_alloc&) {
      return fail(outOfMemory());
    } catch (const std::exception& error) {
      log_.error("an exception on the I/O thread: {}", error.what());
    } catch (...) {
      log_.error("an exception on the I/O thread");
    }
    return fail(Error(ErrorCode::Cancelled, "internal error").asFatal());
  }

  /// A callback that throws must not keep the other parts open.
  void shutDown(const Error& reason) noexcept {
    static_cast<void>(attempt([&] { metadata_.shutDown(reason); }));
    static_cast<void>(attempt([&] { coordinators_.shutDown(reason); }));
    static_cast<void>(attempt([&] { network_.shutDown(reason); }));
  }

  void failWith(const Error& error) noexcept {
    log_.error("the client has failed and must be closed: {}", error.context());
    reportEnd(log_, "the client has failed and must be closed");
    if (onFailure_) static_cast<void>(attempt([&] { onFailure_(error); }));
    shutDown(error);
    loop_->stop();
    while (!attempt([this] { loop_->run(); })) {  // the tasks that were accepted may hold callbacks
    }
  }

  const ClientSettings settings_;
  const Log log_;
  std::unique_ptr<net::Loop> loop_ = net::makeLoop();
  std::unique_ptr<net::Transport> transport_ = net::makeTransport(*loop_, log_);
  SocketNetworkClient network_{settings_, *transport_, systemRandom(), log_};
  MetadataDriver metadata_{settings_, *loop_, network_, systemRandom(), log_};
  CoordinatorDriver coordinators_{settings_, *loop_, network_, systemRandom(), log_};
  std::function<void(const Error&)> onFailure_;  ///< I/O thread only
  Mutex closeMutex_;                             ///< only one thread may join thread_
  Thread thread_;
};

}  // namespace

Result<std::unique_ptr<Client>> Client::start(ClientSettings settings, Log log) {
  KLAMM_TRY(applyCanonicalNames(settings, log));
  log.setHealthBoard(std::make_shared<HealthBoard>());
  auto client = std::make_unique<IoClient>(std::move(settings), std::move(log));
  KLAMM_TRY(client->start());
  return client;
}

}  // namespace klamm::client
