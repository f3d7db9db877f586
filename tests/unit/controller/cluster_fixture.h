#pragma once
// Fixture for controller operations: an image with brokers 1 to n and the test's topics.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "controller/brokers_control.h"
#include "controller/control.h"
#include "image/image_builder.h"

namespace klamm::broker::controller {

class ClusterTest : public testing::Test {
 protected:
  explicit ClusterTest(int brokers = 1) {
    for (int id = 1; id <= brokers; ++id) {
      BrokerRegistration broker;
      broker.id = id;
      broker.logDirs = {Uuid{5, static_cast<std::uint64_t>(id)}};
      apply(registrationRecords(broker, image_->offset() + 1).value());
    }
  }

  [[nodiscard]] ControlContext context() {
    return {.image = *image_,
            .config = config_,
            .random = *random_,
            .log = log_,
            .brokerId = 1,
            .offlineDirectories = offline_};
  }
  /// Replays records as a commit would.
  void apply(const RecordList& records) {
    image::ImageBuilder builder(image_);
    std::int64_t offset = image_->offset();
    for (const Buffer& value : records.values()) {
      ++offset;
      ASSERT_TRUE(builder.replay(value, offset));
    }
    image_ = builder.finish(1).image;
  }

  std::shared_ptr<const image::ClusterImage> image_ = std::make_shared<image::ClusterImage>();
  config::BrokerConfig config_;
  std::unique_ptr<Random> random_ = seededRandom(7);
  std::vector<std::string> warnings_;
  std::vector<Uuid> offline_;
  Log log_{[this](LogLevel, std::string_view line) { warnings_.emplace_back(line); }};
};

}  // namespace klamm::broker::controller
