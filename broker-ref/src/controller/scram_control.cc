#include "controller/scram_control.h"

#include "image/image_builder.h"
#include "protocol/records/remove_user_scram_credential_record.h"
#include "raft/scram_record.h"

namespace klamm::broker::controller {
namespace {

[[nodiscard]] Status checkScramUser(std::string_view name, std::int8_t mechanism) {
  if (name.empty()) return fail(ErrorCode::UnacceptableCredential, "Username must not be empty");
  if (!raft::hashOfScramMechanism(mechanism))
    return fail(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism");
  return {};
}

[[nodiscard]] Result<RecordList> deleteCredential(const image::ClusterImage& image,
                                                  const ScramChange::Request::ScramCredentialDeletion& deletion) {
  KLAMM_TRY(checkScramUser(deletion.name, deletion.mechanism));
  if (image.scramCredential(deletion.mechanism, deletion.name) == nullptr)
    return fail(ErrorCode::ResourceNotFound, "Attempt to delete a user credential that does not exist");
  RecordList records;
  KLAMM_TRY(records.add(protocol::RemoveUserScramCredentialRecord{deletion.name, deletion.mechanism}, /*version=*/0));
  return records;
}

[[nodiscard]] Result<RecordList> upsertCredential(const ScramChange::Request::ScramCredentialUpsertion& upsertion) {
  KLAMM_TRY(checkScramUser(upsertion.name, upsertion.mechanism));
  if (upsertion.iterations < security::kMinScramIterations)
    return fail(ErrorCode::UnacceptableCredential, "Too few iterations");
  if (upsertion.iterations > security::kMaxScramIterations)
    return fail(ErrorCode::UnacceptableCredential, "Too many iterations");
  // Anyone could log in with such a credential. Kafka returns the same code.
  if (upsertion.saltedPassword.size() == 0) return fail(ErrorCode::UnknownServerError, "the salted password is empty");
  const security::Hash hash = *raft::hashOfScramMechanism(upsertion.mechanism);
  const auto credential = security::credentialOf(hash, upsertion.saltedPassword.text(),
                                                 std::string(upsertion.salt.text()), upsertion.iterations);
  RecordList records;
  KLAMM_TRY(records.add(raft::scramRecord(upsertion.name, hash, credential), /*version=*/0));
  return records;
}

}  // namespace

Result<std::shared_ptr<const image::ClusterImage>> imageOnDisk(raft::MetadataLog& metadata) {
  image::ImageBuilder logged(std::make_shared<image::ClusterImage>());
  KLAMM_TRY(metadata.replay(
      [&](const Buffer& value, std::int64_t offset, std::int32_t) { return logged.replay(value, offset); }));
  if (auto image = logged.finish(-1).image; !image->features().empty()) return image;
  image::ImageBuilder formatted(std::make_shared<image::ClusterImage>());
  for (const Buffer& value : metadata.initialRecords()) KLAMM_TRY(formatted.replay(value, -1));
  return formatted.finish(-1).image;
}

void ScramChange::note(std::string_view user, Result<RecordList> change) {
  const auto [entry, isNew] = changes_.emplace(user, std::move(change));
  if (!isNew && entry->second)
    entry->second = fail(ErrorCode::DuplicateResource, "A user credential cannot be altered twice in the same request");
}

bool ScramChange::step() {
  if (deleted_ < request_.deletions.size()) {
    const auto& deletion = request_.deletions[deleted_];
    ++deleted_;
    note(deletion.name, deleteCredential(context_.image, deletion));
    return true;
  }
  if (upserted_ < request_.upsertions.size()) {
    const auto& upsertion = request_.upsertions[upserted_];
    ++upserted_;
    note(upsertion.name, upsertCredential(upsertion));
    return true;
  }
  if (changes_.empty()) return false;
  auto next = changes_.extract(changes_.begin());
  Result<RecordList>& change = next.mapped();
  auto& result = outcome.response.results.emplace_back();
  result.user = next.key();
  setError(result, change ? Error() : change.error());
  if (change) outcome.records.add(*std::move(change));
  return true;
}

}  // namespace klamm::broker::controller
