#pragma once
// A light load for the web console: a shop with orders, payments and page views.

#include <klamm/config.h>

#include <functional>

/// Runs until `isStopped` returns true. Calls `onStarted` once the topics exist. Survives the loss of any nodes.
void runShop(const klamm::Config& config, const std::function<void()>& onStarted,
             const std::function<bool()>& isStopped);
