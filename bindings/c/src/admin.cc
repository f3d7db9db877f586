#include "admin.h"

#include <klamm/detail/cancellation.h>

#include "admin/describe_topics.h"
#include "admin/topics.h"
#include "base/check.h"
#include "config.h"
#include "sized.h"
#include "timeout.h"
#include "topics.h"

using namespace klamm;

c::AdminCall::AdminCall(klamm_admin& admin, const klamm_admin_options_t* given) : router_(admin.network->router()) {
  if (given != nullptr) throwIfError(readSized(given, given_));
  if (given_.queue != nullptr || given_.done != nullptr)
    state_->completion.emplace(given_.queue, given_.done, given_.user);
  auto ticket = admin.calls->begin();
  if (!ticket) throwError(ticket.error());
  state_->ticket = std::move(*ticket);
}

void c::AdminCall::refuseFlags(const klamm_admin_options_t& options) {
  require(options.validate_only == 0, "this call does not support validate_only");
  require(options.list_internal == 0, "this call does not support list_internal");
  require(options.read_committed == 0, "this call does not support read_committed");
  require(options.require_stable == 0, "this call does not support require_stable");
}

Status c::AdminCall::await(std::function<Status()> finish) {
  state_->isStarted = true;
  if (state_->completion) {
    state_->completion->finishWith(std::move(finish));
    state_->arrive();
    return {};
  }
  const std::future<void> ended = state_->ended.get_future();
  std::exchange(state_, nullptr)->arrive();
  const detail::CancellationGuard noCancel;
  ended.wait();  // bounded by the call's timeout
  return finish();
}

c::AdminCall::State::~State() {
  if (!isStarted) completion.reset();
  while (missing > 0) arrive();
}

void c::AdminCall::State::arrive() noexcept {
  const int stillMissing = --missing;
  KLAMM_CHECK(stillMissing >= 0);  // a call runs its callback at most once
  if (stillMissing != 0) return;
  ticket.reset();
  if (completion) (*completion)(Error());
  ended.set_value();
}

namespace {

NewTopic newTopicOf(const klamm_new_topic_t& given) {
  c::require(given.name != nullptr, "the name of a topic is NULL");
  c::require(given.configs != nullptr || given.config_count == 0, "configs is NULL and config_count is not 0");
  c::require(std::in_range<std::int16_t>(given.replication_factor), "the replication factor is out of range");
  NewTopic topic{.name = given.name};
  if (given.partitions != 0) topic.partitions = given.partitions;
  if (given.replication_factor != 0) topic.replicationFactor = static_cast<std::int16_t>(given.replication_factor);
  for (std::size_t i = 0; i < given.config_count; ++i) {
    const klamm_property_t& config = given.configs[i];
    c::require(config.name != nullptr && config.value != nullptr, "name or value of a config is NULL");
    topic.configs[config.name] = config.value;
  }
  return topic;
}

}  // namespace

int32_t klamm_admin_new(const klamm_config_t* config, klamm_admin_t** admin, klamm_error_t** error) {
  return c::guarded(config, error, [&]() -> Status {
    if (admin == nullptr) return c::illegalArgument("the output pointer for the admin client is NULL");
    auto created = std::make_unique<klamm_admin>();
    KLAMM_TRY_ASSIGN(created->network, detail::NetworkAdmin::start(config->config));
    *admin = created.release();
    return {};
  });
}

void klamm_admin_free(klamm_admin_t* admin) {
  if (c::isA(admin)) delete admin;
}

int32_t klamm_admin_close(klamm_admin_t* admin, int64_t timeout_ms, klamm_error_t** error) {
  return c::guarded(admin, error, [&]() -> Status {
    const Millis timeout = c::millis(timeout_ms == KLAMM_DEFAULT_TIMEOUT ? c::kForever : timeout_ms);
    admin->network->beginClose();
    admin->calls->drain(timeout);
    admin->network->close();
    return {};
  });
}

int32_t klamm_admin_create_topics(klamm_admin_t* admin, const klamm_new_topic_t* new_topics, size_t count,
                                  const klamm_admin_options_t* options, klamm_topics_t** topics,
                                  klamm_error_t** error) {
  return c::adminCall(admin, options, topics, error, [&](c::AdminCall& call) {
    std::vector<NewTopic> request;
    std::vector<std::string> names;
    for (const auto& given : c::structsIn(new_topics, count)) {
      request.push_back(newTopicOf(given));
      names.push_back(request.back().name);
    }
    const auto fill = [](c::TopicRow& row, const auto&, const CreatedTopic& topic) {
      row.describe(topic.topicId, /*isInternal=*/false, topic.partitions);
    };
    return call.runForEach<CreatedTopic>(names, topics, fill, &admin::createTopics, std::move(request));
  });
}

int32_t klamm_admin_delete_topics(klamm_admin_t* admin, const char* const* names, size_t count,
                                  const klamm_admin_options_t* options, klamm_topics_t** topics,
                                  klamm_error_t** error) {
  return c::callWithNames<admin::Nothing>(admin, names, count, options, topics, error, &admin::deleteTopics,
                                          c::kNoValue);
}

int32_t klamm_admin_describe_topics(klamm_admin_t* admin, const char* const* names, size_t count,
                                    const klamm_admin_options_t* options, klamm_topics_t** topics,
                                    klamm_error_t** error) {
  return c::callWithNames<TopicDescription>(
      admin, names, count, options, topics, error, &admin::describeTopics,
      [](c::TopicRow& row, const auto&, const TopicDescription& topic) { row.describe(topic); });
}

int32_t klamm_admin_list_topics(klamm_admin_t* admin, const klamm_admin_options_t* options, klamm_topics_t** topics,
                                klamm_error_t** error) {
  return c::adminCall(admin, options, topics, error, [&](c::AdminCall& call) {
    const auto fill = [](klamm_topics& list, const auto& listings) {
      for (const auto& [name, listing] : listings) list.add(name, {}).describe(listing.topicId, listing.isInternal, -1);
    };
    return call.runForOne<std::map<std::string, TopicListing>>(topics, fill, &admin::listTopics);
  });
}

int32_t klamm_admin_create_partitions(klamm_admin_t* admin, const char* topic, int32_t total_count,
                                      const klamm_admin_options_t* options, klamm_error_t** error) {
  return c::adminCall(admin, options, error, [&](c::AdminCall& call) {
    c::require(topic != nullptr, "the topic is NULL");
    const std::map<std::string, NewPartitions> request = {{topic, {.totalCount = total_count}}};
    const auto finish = [name = std::string(topic)](const auto& outcomes) { return toStatus(outcomes.at(name).error); };
    return call.run<admin::Outcomes<std::string, admin::Nothing>>(finish, &admin::createPartitions, request);
  });
}
