#pragma once
// The applications of a plan and their configurations.

#include <initializer_list>

#include "sim/clients/workload/draw.h"
#include "sim/clients/workload/plan.h"

namespace klamm::sim {

/// Picks one of the values. The last in the list is the usual setting.
void choose(Draw& draw, App& app, const char* key, std::initializer_list<const char*> values);

void addApp(Draw& draw, Plan& plan, AppKind kind, const std::string& name);
/// Adds one or two writers, up to two readers, up to three group members and, rarely, an admin client.
void addApps(Draw& draw, Plan& plan);
/// Replaces everything but the writers with a group of processors.
void addProcessors(Draw& draw, Plan& plan);

}  // namespace klamm::sim
