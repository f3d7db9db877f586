#pragma once
// An application that manages topics.

#include <klamm/admin.h>

#include <future>
#include <memory>
#include <string>

#include "sim/clients/workload/context.h"

namespace klamm::sim {

/// Creates, expands, describes and deletes its own topics while the writers run. Threading: one simulated thread.
class AdminApp {
 public:
  AdminApp(Context& context, const App& app) : context_(context), app_(app), random_(seededRandom(app.seed)) {}
  void run();

 private:
  void manageTopic(Admin& admin, const std::string& topic);
  /// Waits for the result and returns true on success. Errors are allowed only during faults.
  template <class T>
  bool succeeds(const std::string& call, T future);

  Context& context_;
  const App& app_;
  std::unique_ptr<Random> random_;
};

}  // namespace klamm::sim
