#pragma once
// The code under test: a shop that sends its orders with librdkafka. It uses nothing of Klamm.

#include <librdkafka/rdkafkacpp.h>

#include <map>
#include <memory>
#include <stdexcept>
#include <string>

/// Threading: one thread at a time.
class Shop : private RdKafka::DeliveryReportCb {
 public:
  explicit Shop(const std::map<std::string, std::string>& settings) {
    const std::unique_ptr<RdKafka::Conf> conf(RdKafka::Conf::create(RdKafka::Conf::CONF_GLOBAL));
    std::string error;
    for (const auto& [key, value] : settings) {
      if (conf->set(key, value, error) != RdKafka::Conf::CONF_OK) throw std::invalid_argument(error);
    }
    conf->set("dr_cb", this, error);
    producer_.reset(RdKafka::Producer::create(conf.get(), error));
    if (!producer_) throw std::runtime_error(error);
  }

  /// Sends an order to the topic "orders" and waits for its delivery report. Throws if the delivery fails.
  void sell(std::string item) {
    result_ = producer_->produce("orders", RdKafka::Topic::PARTITION_UA, RdKafka::Producer::RK_MSG_COPY, item.data(),
                                 item.size(), /*key=*/nullptr, /*key_len=*/0, /*timestamp=*/0, /*msg_opaque=*/nullptr);
    producer_->flush(/*timeout_ms=*/-1);  // message.timeout.ms limits the wait
    if (result_ != RdKafka::ERR_NO_ERROR) throw std::runtime_error(RdKafka::err2str(result_));
  }

 private:
  void dr_cb(RdKafka::Message& message) override { result_ = message.err(); }

  RdKafka::ErrorCode result_ = RdKafka::ERR_NO_ERROR;
  std::unique_ptr<RdKafka::Producer> producer_;
};
