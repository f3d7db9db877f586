#include "coordinator/group/offsets/topic_tracker.h"

#include <algorithm>

namespace klamm::broker::coordinator {

PresentTopic TopicLedger::present(const std::string& name) const {
  PresentTopic present;
  if (image_ == nullptr) return present;
  present.isKnown = true;
  if (const image::TopicImage* topic = image_->topic(name)) {
    present.exists = true;
    present.id = topic->id;
  }
  for (const Deletion& deletion : deletions_)
    if (std::binary_search(deletion.topics->begin(), deletion.topics->end(), name)) present.deletedAt = deletion.at;
  return present;
}

}  // namespace klamm::broker::coordinator
