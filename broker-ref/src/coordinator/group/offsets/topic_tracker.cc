#include "coordinator/group/offsets/topic_tracker.h"

#include <algorithm>

namespace klamm::broker::coordinator {

TopicStatus TopicTracker::statusOf(const std::string& name) const {
  TopicStatus status;
  if (image_ == nullptr) return status;
  status.isKnown = true;
  if (const image::TopicImage* topic = image_->topic(name)) {
    status.exists = true;
    status.id = topic->id;
  }
  for (const Deletion& deletion : deletions_)
    if (std::binary_search(deletion.topics->begin(), deletion.topics->end(), name)) status.deletedAt = deletion.at;
  return status;
}

}  // namespace klamm::broker::coordinator
