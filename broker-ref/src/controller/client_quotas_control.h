#pragma once
// Sets and removes client quotas.

#include <cstddef>
#include <map>

#include "controller/control.h"
#include "image/client_quotas.h"
#include "protocol/49_alter_client_quotas.h"

namespace klamm::broker::controller {

/// Applies all changes of an entity, or none. See control.h for how changes are used.
class ClientQuotaChange {
 public:
  using Request = protocol::AlterClientQuotasRequest;
  ClientQuotaChange(const ControlContext& context, const Request& request) : context_(context), request_(request) {}
  bool step();
  ControllerResult<protocol::AlterClientQuotasResponse> outcome;

 private:
  void alter(const Request::EntryData& entry);

  const ControlContext& context_;
  const Request& request_;
  std::size_t next_ = 0;
  std::map<image::QuotaEntity, std::size_t> results_;  ///< each entity's place in the response
};

/// Logs the quotas that Apache Kafka has stored under a host name.
void warnAboutIgnoredQuotas(const Log& log, const image::ClusterImage& image);

}  // namespace klamm::broker::controller
