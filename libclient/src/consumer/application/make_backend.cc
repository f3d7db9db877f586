// A consumer over a real network client.

#include <klamm/detail/cancellation.h>

#include <utility>

#include "client/client.h"
#include "client/config/checked_config.h"
#include "client/config/config_table.h"
#include "consumer/application/network_consumer.h"
#include "net/spare_timer.h"

namespace klamm::consumer {
namespace {

/// The client's I/O thread runs the driver. Threading: see DriverThread.
class ClientThread final : public DriverThread {
 public:
  ClientThread(std::unique_ptr<client::Client> client, const ConsumerSettings& settings, ConsumerShared& shared)
      : client_(std::move(client)),
        settings_(settings),
        driver_(settings_, shared,
                DriverContext{.network = client_->network(),
                              .metadata = client_->metadata(),
                              .coordinators = client_->coordinators(),
                              .clock = client_->loop().clock(),
                              .random = systemRandom(),
                              .log = client_->log(),
                              .wakeAt = [this](TimePoint deadline) { wakeAt(deadline); },
                              .onRecords = [this] { spareTimer_.restart(); },
                              .post = [this](std::function<void()> task) { postOwnTask(std::move(task)); }}) {
    client_->onFailure([&shared](const Error& error) { shared.fail(error); });
  }
  ~ClientThread() override { stop(); }

  ConsumerDriver& driver() override { return driver_; }
  client::Metadata& metadata() override { return client_->metadata(); }
  const Clock& clock() const override { return client_->loop().clock(); }
  const Log& log() const override { return client_->log(); }
  bool post(net::Task task) override { return client_->loop().post(std::move(task)); }
  void stop() override { client_->close(); }

 private:
  void postOwnTask(std::function<void()> task) {
    // libc++ aligns a std::function too strictly for an InlineFunction.
    post([held = std::make_unique<decltype(task)>(std::move(task))] { (*held)(); });
  }

  void wakeAt(TimePoint deadline) {
    if (deadline == wakeAt_ && timer_ != 0) return;
    if (timer_ != 0) client_->loop().cancel(std::exchange(timer_, 0));
    wakeAt_ = deadline;
    if (deadline == TimePoint::max()) return;
    timer_ = client_->loop().schedule(deadline, [this] {
      timer_ = 0;
      driver_.run();
    });
  }

  std::unique_ptr<client::Client> client_;
  const ConsumerSettings settings_;
  net::TimerId timer_ = 0;
  TimePoint wakeAt_ = TimePoint::max();
  net::SpareTimer spareTimer_{client_->loop()};
  ConsumerDriver driver_;  // destroyed before the client, after its thread has stopped
};

}  // namespace

Result<std::unique_ptr<NetworkConsumer>> makeNetworkConsumer(const Config& config, const Assignors& assignors) {
  const detail::CancellationGuard noCancel;
  client::CheckedConfig checked(config, ClientKind::Consumer);
  auto settings = ConsumerSettings::from(checked.config(), assignors);
  checked.add(settings);
  KLAMM_TRY(checked.status());
  auto client = client::Client::start(settings->client, client::logOf(config, settings->client.clientId));
  if (!client) return fail(client.error());
  auto shared =
      std::make_shared<ConsumerShared>(settings->reset, (*client)->loop().clock(), settings->client.metricsWindow);
  auto thread = std::make_unique<ClientThread>(std::move(*client), *settings, *shared);
  return std::make_unique<NetworkConsumer>(std::move(*settings), std::move(shared), std::move(thread));
}

}  // namespace klamm::consumer

namespace klamm::detail {

Result<std::unique_ptr<ConsumerBackend>> makeConsumerBackend(
    const Config& config, std::vector<std::shared_ptr<PartitionAssignor>> assignors) {
  return consumer::makeNetworkConsumer(config, assignors);
}

}  // namespace klamm::detail
