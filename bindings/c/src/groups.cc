// The admin calls on groups.

#include "admin/groups.h"

#include <deque>

#include "admin.h"
#include "names.h"
#include "partitions.h"

using namespace klamm;

namespace klamm::c {

/// One group's C rows and the data they point to. Must not move once filled. Threading: one thread at a time.
struct GroupRow {
  StringPool texts = {};
  klamm_error error = {};
  std::vector<std::unique_ptr<klamm_partitions>> assignments = {};
  std::vector<klamm_group_member_t> members = {};
  klamm_group_t view = {};

  void describe(const ClassicGroupDescription& group, const std::string& type) {
    for (const MemberDescription& member : group.members) {
      assignments.push_back(c::listOf(member.assignment));
      members.push_back({.struct_size = sizeof(klamm_group_member_t),
                         .member_id = texts.keep(member.memberId),
                         .group_instance_id = texts.keep(member.groupInstanceId),
                         .client_id = texts.keep(member.clientId),
                         .host = texts.keep(member.host),
                         .assignment = assignments.back().get()});
    }
    view.struct_size = sizeof view;
    view.group_id = texts.keep(group.groupId);
    view.type = texts.keep(type);
    view.state = texts.keep(group.state);
    view.protocol = texts.keep(group.protocol);
    view.partition_assignor = texts.keep(group.protocolData);
    view.member_count = members.size();
    view.coordinator = group.coordinator.id;
  }
};

}  // namespace klamm::c

using c::GroupRow;

/// Implements klamm_groups_t. Threading: one thread at a time.
struct klamm_groups : c::Handle<c::HandleKind::Groups> {
  std::deque<GroupRow> rows = {};  // a deque keeps addresses stable

  GroupRow& add(const std::string& name, const Error& error) {
    GroupRow& row = rows.emplace_back();
    row.describe({.groupId = name}, "");
    if (!error) return row;
    row.error = c::describe(error);
    row.view.error = &row.error;
    row.view.error_code = row.error.code;
    return row;
  }
};

int32_t klamm_admin_list_groups(klamm_admin_t* admin, const klamm_admin_options_t* options, klamm_groups_t** groups,
                                klamm_error_t** error) {
  return c::adminCall(admin, options, groups, error, [&](c::AdminCall& call) {
    const auto fill = [](klamm_groups& list, const auto& listings) {
      for (const GroupListing& group : listings)
        list.rows.emplace_back().describe({.groupId = group.groupId, .protocol = group.protocol, .state = group.state},
                                          group.type);
    };
    return call.runForOne<std::vector<GroupListing>>(groups, fill, &admin::listGroups);
  });
}

int32_t klamm_admin_delete_consumer_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                           const klamm_admin_options_t* options, klamm_groups_t** groups,
                                           klamm_error_t** error) {
  return c::callWithNames<admin::Nothing>(admin, names, count, options, groups, error, &admin::deleteConsumerGroups,
                                          c::kNoValue);
}

int32_t klamm_admin_describe_consumer_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                             const klamm_admin_options_t* options, klamm_groups_t** groups,
                                             klamm_error_t** error) {
  const auto fill = [](GroupRow& row, const auto&, const ConsumerGroupDescription& group) {
    row.describe({.groupId = group.groupId,
                  .protocol = group.isSimpleConsumerGroup ? "" : "consumer",
                  .protocolData = group.partitionAssignor,
                  .state = group.state,
                  .coordinator = group.coordinator,
                  .members = group.members},
                 group.type);
  };
  return c::callWithNames<ConsumerGroupDescription>(admin, names, count, options, groups, error,
                                                    &admin::describeConsumerGroups, fill);
}

int32_t klamm_admin_describe_classic_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                            const klamm_admin_options_t* options, klamm_groups_t** groups,
                                            klamm_error_t** error) {
  return c::callWithNames<ClassicGroupDescription>(
      admin, names, count, options, groups, error, &admin::describeClassicGroups,
      [](GroupRow& row, const auto&, const ClassicGroupDescription& group) { row.describe(group, "Classic"); });
}

int32_t klamm_admin_describe_share_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                          const klamm_admin_options_t* options, klamm_groups_t** groups,
                                          klamm_error_t** error) {
  const auto fill = [](GroupRow& row, const auto&, const ShareGroupDescription& group) {
    row.describe({.groupId = group.groupId,
                  .protocol = "share",
                  .protocolData = "",
                  .state = group.state,
                  .coordinator = group.coordinator,
                  .members = group.members},
                 "Share");
  };
  return c::callWithNames<ShareGroupDescription>(admin, names, count, options, groups, error,
                                                 &admin::describeShareGroups, fill);
}

int32_t klamm_admin_delete_share_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                        const klamm_admin_options_t* options, klamm_groups_t** groups,
                                        klamm_error_t** error) {
  return c::callWithNames<admin::Nothing>(admin, names, count, options, groups, error, &admin::deleteShareGroups,
                                          c::kNoValue);
}

int32_t klamm_admin_remove_members_from_consumer_group(klamm_admin_t* admin, const char* group,
                                                       const char* const* group_instance_ids, size_t count,
                                                       const char* reason, const klamm_admin_options_t* options,
                                                       int32_t* codes, klamm_error_t** error) {
  return c::adminCall(admin, options, error, [&](c::AdminCall& call) {
    c::require(group != nullptr, "the group is NULL");
    c::require(count != 0, "the list of members to remove is empty");
    call.reason = reason;
    const std::vector<std::string> ids = valueOrThrow(c::namesOf(group_instance_ids, count));
    const auto finish = [ids, codes](const auto& removed) {
      Error first;
      for (std::size_t i = 0; i < ids.size(); ++i) {
        const Error& outcome = removed.at(ids[i]).error;
        if (codes != nullptr) codes[i] = static_cast<std::int32_t>(outcome.code());
        if (!first) first = outcome;
      }
      return toStatus(std::move(first));
    };
    return call.run<admin::Outcomes<std::string, admin::Nothing>>(finish, &admin::removeMembersFromConsumerGroup, group,
                                                                  ids);
  });
}

int32_t klamm_admin_remove_all_members_from_consumer_group(klamm_admin_t* admin, const char* group, const char* reason,
                                                           const klamm_admin_options_t* options,
                                                           klamm_error_t** error) {
  return c::adminCall(admin, options, error, [&](c::AdminCall& call) {
    c::require(group != nullptr, "the group is NULL");
    call.reason = reason;
    return call.run<admin::Outcome<admin::Nothing>>([](const auto& removed) { return toStatus(removed.error); },
                                                    &admin::removeAllMembersFromConsumerGroup, group);
  });
}

size_t klamm_groups_count(const klamm_groups_t* groups) { return c::isA(groups) ? groups->rows.size() : 0; }

const klamm_group_t* klamm_groups_at(const klamm_groups_t* groups, size_t index) {
  return index < klamm_groups_count(groups) ? &groups->rows[index].view : nullptr;
}

const klamm_group_member_t* klamm_groups_member(const klamm_groups_t* groups, size_t index, size_t member) {
  if (index >= klamm_groups_count(groups)) return nullptr;
  const auto& members = groups->rows[index].members;
  return member < members.size() ? &members[member] : nullptr;
}

void klamm_groups_free(klamm_groups_t* groups) {
  if (c::isA(groups)) delete groups;
}
