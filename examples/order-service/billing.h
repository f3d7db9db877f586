#pragma once
#include <klamm/parallel_consumer.h>
#include <klamm/producer.h>

#include <chrono>
#include <iostream>
#include <map>
#include <sstream>
#include <stop_token>
#include <string>

// Writes an invoice for each order, until `stop` is requested.
inline void runBilling(std::stop_token stop, klamm::Config config) {
  const std::map<std::string, int> prices = {{"tea", 250}, {"coffee", 300}, {"juice", 350}};
  klamm::Producer<std::string, std::string> invoices(config);

  config.set("group.id", "billing").set("auto.offset.reset", "earliest");
  klamm::ParallelConsumer<std::string, std::string> orders(
      config, {.concurrency = 64, .retry = {.attempts = 10}, .deadLetterTopic = "orders.billing.dlq"});

  const auto bill = [&](const auto& order, klamm::Attempt& attempt) {
    std::string id, drink;
    std::istringstream(order.value.value_or("")) >> id >> drink;  // such as "17 tea"
    if (!prices.contains(drink)) {
      attempt.reject("not on the menu");  // a retry would not help
      return;
    }
    const auto invoice = "order " + id + ": " + std::to_string(prices.at(drink)) + " cents";
    try {
      // Returning finishes the order, so wait until its invoice is stored, or the consumer gives up.
      const std::stop_token giveUp = attempt.stopToken();
      invoices.send({.topic = "invoices", .key = order.key, .value = invoice}, giveUp).get(giveUp);
    } catch (const klamm::WakeupException&) {
      std::cerr << "not delivered: " + invoice + "\n";
      throw;
    }
  };
  orders.run({"orders"}, bill, stop);
  invoices.close(std::chrono::seconds(0));  // an invoice that is left belongs to an unfinished order
}
