#include "share/share_services.h"

#include "image/features.h"

namespace klamm::broker::share {

void ShareServices::onImage(const std::shared_ptr<const image::ClusterImage>& image) {
  environment_.image = image;
  coordinator_.onImage(image);
  for (auto& [id, group] : sessions_) group.refresh();
}

void ShareServices::close() {
  lifetime_.end();
  environment_.createStateTopic = [] {};
  if (PeerClient* peers = std::exchange(environment_.peers, nullptr)) peers->close();
  sessions_.clear();
  coordinator_.close();
}

void ShareServices::dropUnusedGroups() {
  std::erase_if(sessions_, [](const auto& group) { return group.second.isUnused(); });
}

bool ShareServices::isEnabled() const { return environment_.image->featureLevel(image::kShareVersion) > 0; }

std::function<void()> ShareServices::serve(const std::shared_ptr<ShareCall>& call) {
  if (const auto hook = call->connection.lock(); hook && !*hook) {
    *hook = lifetime_.guard([this] {
      for (auto& [id, group] : sessions_) group.endDisconnectedSessions();
    });
  }
  const std::string& groupId = *call->request.groupId;
  const auto entry = sessions_.try_emplace(groupId, persister_, groupId, sessionCount_, collector_).first;
  ShareSessions& group = entry->second;
  group.serve(call);
  return [&group, weak = std::weak_ptr(call)] {
    const auto waiting = weak.lock();  // the group lives as long as it has calls
    if (waiting == nullptr) return;
    waiting->session.reset();
    waiting->deadline = {};
    group.wake();
  };
}

}  // namespace klamm::broker::share
