#pragma once
// The producer's handle.

#include <klamm.h>
#include <klamm/detail/producer_backend.h>

#include <cstddef>
#include <memory>
#include <optional>

#include "base/process.h"
#include "deliveries.h"
#include "handle.h"

/// Implements klamm_producer_t. Threading: any thread; its members are constant or thread-safe.
struct klamm_producer : klamm::c::Handle<klamm::c::HandleKind::Producer> {
  klamm::OwningProcess
      owningProcess;  // a forked child must not touch the queue: a thread of the parent may be waiting on it
  klamm_delivery_fn onDelivery = nullptr;
  void* user = nullptr;
  std::unique_ptr<klamm::c::DeliveryQueue> queue = {};
  std::unique_ptr<klamm::detail::ProducerBackend> backend =
      {};  // declared last, because its callbacks use the other members

  void deliver(const klamm::RecordMetadata& sent, const klamm::Error& error, void* recordUser) noexcept;
  template <klamm::detail::SendMode mode>
  [[nodiscard]] klamm::Status send(const klamm_producer_record_t& record, std::optional<unsigned> transaction);

 private:
  [[nodiscard]] klamm::SendCallback callbackFor(void* recordUser);
};
