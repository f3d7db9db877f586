#include "coordinator/group/state/classic_group.h"

#include <algorithm>

#include "base/format.h"
#include "coordinator/group/state/subscription.h"

namespace klamm::broker::coordinator {
namespace {

/// Formats a UUID as Java does: 8-4-4-4-12 hexadecimal digits.
std::string hyphenated(const Uuid& id) {
  return formatted("{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", id.high >> 32, (id.high >> 16) & 0xFFFF, id.high & 0xFFFF,
                   id.low >> 48, id.low & 0xFFFF'FFFF'FFFF);
}

std::optional<std::string> noneIfEmpty(const std::string& text) {
  return text.empty() ? std::nullopt : std::optional(text);
}

/// The budget for parsing subscriptions in one generation, counted as bytes plus a fixed cost per topic. Parsing this
/// much takes well under 20 ms. A group that fits __consumer_offsets with default settings has less than 1 MB of
/// subscriptions.
constexpr std::size_t kMaxWork = std::size_t{8} * 1024 * 1024;
constexpr std::size_t kWorkPerTopic = 40;

}  // namespace

std::string_view groupStateName(GroupState state) noexcept { return kGroupStates.name(state); }

const std::string* ClassicGroup::staticMemberId(const std::string& groupInstanceId) const {
  const auto it = staticMembers_.find(groupInstanceId);
  return it == staticMembers_.end() ? nullptr : &it->second;
}

void ClassicGroup::add(ClassicMember member) {
  if (members_.empty()) protocolType_ = member.protocolType;
  if (!leaderId_) leaderId_ = member.memberId;
  if (member.groupInstanceId) staticMembers_[*member.groupInstanceId] = member.memberId;
  pendingJoin_.erase(member.memberId);
  addToCounts(member);
  const std::string id = member.memberId;
  members_.emplace(id, std::move(member));
}

void ClassicGroup::remove(const std::string& memberId) {
  const std::string id = memberId;  // copied: it may refer to the key being erased
  if (const auto it = members_.find(id); it != members_.end()) {
    if (it->second.groupInstanceId) staticMembers_.erase(*it->second.groupInstanceId);
    removeFromCounts(it->second);
    members_.erase(it);
  }
  if (isLeader(id)) leaderId_ = members_.empty() ? std::nullopt : std::optional(members_.begin()->first);
  pendingJoin_.erase(id);
  pendingSync_.erase(id);
}

void ClassicGroup::replaceStatic(const std::string& oldMemberId, const std::string& newMemberId) {
  const std::string oldId = oldMemberId;  // copied: it may point into staticMembers_
  auto node = members_.extract(oldId);
  if (node.empty()) return;
  node.key() = newMemberId;
  ClassicMember& member = node.mapped();
  member.memberId = newMemberId;
  if (member.groupInstanceId) staticMembers_[*member.groupInstanceId] = newMemberId;
  members_.insert(std::move(node));
  if (isLeader(oldId)) leaderId_ = newMemberId;
  const bool wasPending = pendingSync_.erase(oldId) != 0;
  if (wasPending) pendingSync_.insert(newMemberId);
}

ErrorCode ClassicGroup::validateMember(const std::string& memberId,
                                       const std::optional<std::string>& groupInstanceId) const {
  if (groupInstanceId) {
    const std::string* current = staticMemberId(*groupInstanceId);
    if (current == nullptr) return ErrorCode::UnknownMemberId;
    if (*current != memberId) return ErrorCode::FencedInstanceId;
  }
  return hasMember(memberId) ? ErrorCode::None : ErrorCode::UnknownMemberId;
}

void ClassicGroup::addToCounts(const ClassicMember& member) {
  if (member.isAwaitingJoin()) ++awaitingJoin_;
  protocolBytes_ += member.settings().protocolBytes();
  for (const std::string_view name : namesOf(member.settings().protocols)) ++support_[std::string(name)];
}

void ClassicGroup::removeFromCounts(const ClassicMember& member) {
  if (member.isAwaitingJoin()) --awaitingJoin_;
  protocolBytes_ -= member.settings().protocolBytes();
  for (const std::string_view name : namesOf(member.settings().protocols)) {
    const auto it = support_.find(std::string(name));
    --it->second;
    if (it->second == 0) support_.erase(it);
  }
}

MemberSettings ClassicGroup::setSettings(ClassicMember& member, MemberSettings settings) {
  removeFromCounts(member);
  MemberSettings before = std::exchange(member.settings_, std::move(settings));
  addToCounts(member);
  return before;
}

Respond<protocol::JoinGroupResponse> ClassicGroup::exchangeJoin(ClassicMember& member,
                                                                Respond<protocol::JoinGroupResponse> next) {
  if (member.isAwaitingJoin()) --awaitingJoin_;
  Respond<protocol::JoinGroupResponse> before = std::exchange(member.awaitingJoin_, std::move(next));
  if (member.isAwaitingJoin()) ++awaitingJoin_;
  return before;
}

Millis ClassicGroup::rebalanceTimeout() const noexcept {
  Millis longest{0};
  for (const auto& [id, member] : members_) longest = std::max(longest, member.settings().rebalanceTimeout);
  return longest;
}

bool ClassicGroup::electJoinedLeader() {
  const auto leader = leaderId_ ? members_.find(*leaderId_) : members_.end();
  if (leader != members_.end() && leader->second.isAwaitingJoin()) return true;
  for (const auto& [id, member] : members_) {
    if (!member.isAwaitingJoin()) continue;
    leaderId_ = id;
    return true;
  }
  return false;
}

std::string ClassicGroup::newMemberId(const std::string& clientId, const std::optional<std::string>& groupInstanceId,
                                      Random& random) {
  return groupInstanceId.value_or(clientId) + "-" + hyphenated(Uuid::random(random));
}

bool ClassicGroup::supportsProtocols(const std::string& protocolType,
                                     const std::vector<MemberProtocol>& protocols) const {
  if (isIn(GroupState::Empty)) return !protocolType.empty() && !protocols.empty();
  if (protocolType_ != protocolType) return false;
  // This happens if the last member left while another was still pending. The group keeps its protocol type.
  if (members_.empty()) return !protocols.empty();
  return std::any_of(protocols.begin(), protocols.end(),
                     [this](const MemberProtocol& protocol) { return isSupportedByAll(protocol.name); });
}

bool ClassicGroup::isSupportedByAll(const std::string& protocolName) const {
  const auto it = support_.find(protocolName);
  return it != support_.end() && it->second == members_.size();
}

std::optional<std::string> ClassicGroup::selectProtocol() const {
  std::map<std::string, int> votes;
  for (const auto& [id, member] : members_) {
    const auto& choices = member.settings().protocols;
    const auto preferred = std::find_if(choices.begin(), choices.end(),
                                        [this](const MemberProtocol& choice) { return isSupportedByAll(choice.name); });
    if (preferred != choices.end()) ++votes[preferred->name];
  }
  const auto winner =
      std::max_element(votes.begin(), votes.end(), [](const auto& a, const auto& b) { return a.second < b.second; });
  return winner == votes.end() ? std::nullopt : std::optional(winner->first);
}

bool ClassicGroup::isSubscribedTo(const std::string& topic) const {
  return usesConsumerProtocol() && (!subscribedTopics_ || subscribedTopics_->contains(topic));
}

void ClassicGroup::computeSubscribedTopics() {
  subscribedTopics_.reset();
  if (!usesConsumerProtocol()) return;
  std::set<std::string> topics;
  Buffer last;
  std::size_t work = 0;
  for (const auto& [id, member] : members_) {
    if (!protocolName_) return;
    Buffer metadata = member.metadata(*protocolName_);
    if (!last.empty() && metadata == last) continue;  // most members have the same subscription
    work += metadata.size() + claimedTopics(metadata) * kWorkPerTopic;
    if (work > kMaxWork) return;
    const auto subscribed = subscribedTopics(metadata);
    if (!subscribed) return;
    topics.insert(subscribed->begin(), subscribed->end());
    last = std::move(metadata);
  }
  subscribedTopics_ = std::move(topics);
}

void ClassicGroup::transitionTo(GroupState next, Moment now) {
  if (next == state_) return;
  kGroupStates.move(state_, next);
  stateTimestamp_ = now.wallMillis;
}

void ClassicGroup::beginGeneration(Moment now) {
  // A negative generation stands for a client that is not a member.
  generation_ = generation_ < 0 || generation_ == INT32_MAX ? 1 : generation_ + 1;
  pendingSync_.clear();
  protocolName_ = selectProtocol();
  computeSubscribedTopics();
  transitionTo(members_.empty() ? GroupState::Empty : GroupState::CompletingRebalance, now);
}

protocol::GroupMetadataValue ClassicGroup::toRecord(const std::map<std::string, Buffer>& assignments) const {
  protocol::GroupMetadataValue value;
  value.protocolType = protocolType_.value_or("");
  value.generation = generation_;
  value.protocol = protocolName_;
  value.leader = leaderId_;
  value.currentStateTimestamp = stateTimestamp_.value_or(-1);
  value.members.reserve(members_.size());
  for (const auto& [id, member] : members_) {
    protocol::GroupMetadataValue::MemberMetadata stored;
    stored.memberId = id;
    stored.groupInstanceId = member.groupInstanceId;
    stored.clientId = member.clientId;
    stored.clientHost = member.clientHost;
    stored.rebalanceTimeout = static_cast<std::int32_t>(member.settings().rebalanceTimeout.count());
    stored.sessionTimeout = static_cast<std::int32_t>(member.settings().sessionTimeout.count());
    stored.subscription = member.metadata(protocolName_.value_or(""));
    if (const auto it = assignments.find(id); it != assignments.end()) stored.assignment = it->second;
    value.members.push_back(std::move(stored));
  }
  return value;
}

protocol::GroupMetadataValue ClassicGroup::toRecord() const {
  std::map<std::string, Buffer> assignments;
  for (const auto& [id, member] : members_) assignments[id] = member.assignment;
  return toRecord(assignments);
}

void ClassicGroup::applyMember(const protocol::GroupMetadataValue& value,
                               const protocol::GroupMetadataValue::MemberMetadata& stored) {
  ClassicMember& member = members_[stored.memberId];
  member.memberId = stored.memberId;
  member.groupInstanceId = stored.groupInstanceId;
  member.clientId = stored.clientId;
  member.clientHost = stored.clientHost;
  member.protocolType = value.protocolType;
  member.assignment = stored.assignment;
  if (member.groupInstanceId) staticMembers_[*member.groupInstanceId] = member.memberId;

  // The record stores only the selected protocol. If the member's in-memory list contains it, keep the whole list.
  // Otherwise the list came from an earlier record during loading, so replace it.
  MemberSettings settings;
  settings.sessionTimeout = Millis(stored.sessionTimeout);
  settings.rebalanceTimeout = Millis(stored.rebalanceTimeout == -1 ? stored.sessionTimeout : stored.rebalanceTimeout);
  const MemberProtocol chosen{.name = value.protocol.value_or(""), .metadata = stored.subscription};
  const auto& known = member.settings().protocols;
  if (std::find(known.begin(), known.end(), chosen) != known.end())
    settings.protocols = known;
  else
    settings.protocols = {chosen};
  setSettings(member, std::move(settings));
}

void ClassicGroup::apply(const protocol::GroupMetadataValue& value) {
  if (isIn(GroupState::PreparingRebalance)) return;
  std::set<std::string_view> stored;
  for (const auto& member : value.members) stored.insert(member.memberId);
  std::vector<std::string> gone;
  for (const auto& [id, member] : members_)
    if (!stored.contains(id)) gone.push_back(id);
  for (const std::string& id : gone) remove(id);
  staticMembers_.clear();
  for (const auto& member : value.members) applyMember(value, member);

  protocolType_ = noneIfEmpty(value.protocolType);
  generation_ = value.generation;
  protocolName_ = value.protocol;
  leaderId_ = value.leader;
  stateTimestamp_ =
      value.currentStateTimestamp == -1 ? std::nullopt : std::optional<std::int64_t>(value.currentStateTimestamp);
  const GroupState next = members_.empty() ? GroupState::Empty : GroupState::Stable;
  if (isIn(GroupState::CompletingRebalance)) kGroupStates.check(state_, next);  // loading never sees this state
  state_ = next;
  computeSubscribedTopics();
}

}  // namespace klamm::broker::coordinator
