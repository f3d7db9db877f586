#include "admin/delete_records.h"

#include "admin/call_helpers.h"
#include "admin/leader_call.h"
#include "protocol/21_delete_records.h"

namespace klamm::admin {

void deleteRecords(Router& router, std::map<TopicPartition, RecordsToDelete> partitions, const AdminOptions& options,
                   OutcomesCallback<TopicPartition, DeletedRecords> done) {
  using Request = protocol::DeleteRecordsRequest;
  using Call = LeaderCall<Request, DeletedRecords>;
  Call::Spec spec{.name = "deleting records", .deadline = router.deadlineOf(options)};
  for (const auto& entry : partitions) spec.partitions.insert(entry.first);
  spec.build = [wanted = std::move(partitions)](const TopicPartitions& hosted, client::CallOptions&) {
    Request request;
    for (const TopicPartition& partition : hosted) {
      auto& topic = entryFor(request.topics, &Request::DeleteRecordsTopic::name, partition.topic);
      topic.partitions.push_back({.partitionIndex = partition.partition, .offset = wanted.at(partition).offset});
    }
    return request;
  };
  spec.read = [](const Request::Response& response) {
    Outcomes<TopicPartition, DeletedRecords> outcomes;
    for (const auto& topic : response.topics) {
      for (const auto& result : topic.partitions) {
        const TopicPartition partition{topic.name, result.partitionIndex};
        outcomes[partition] = {errorOf(result.errorCode, std::nullopt, partition), {result.lowWatermark}};
      }
    }
    return outcomes;
  };
  Call::start(router, std::move(spec), std::move(done));
}

}  // namespace klamm::admin
