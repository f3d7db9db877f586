#pragma once
// Typed names of the configuration keys, so that a misspelled key or a wrong unit does not compile:
//
//     config.set(klamm::config::lingerMs, 5ms).set(klamm::config::acks, klamm::Acks::All);
//
// Each constant is Kafka's name in camel case; config.def describes each key.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace klamm {

/// How many replicas must acknowledge a batch.
enum class Acks : std::int8_t { All = -1, None = 0, Leader = 1 };

/// The name of a key and the type of its value. Threading: value type.
template <class T>
struct ConfigKey {
  std::string_view name;
};

namespace config {

#define KLAMM_CONFIG(clients, constant, name, kafkaType, cppType, defaultValue, range, importance, sentence) \
  inline constexpr ConfigKey<cppType> constant{name};
#define KLAMM_CONFIG_AGAIN(clients, constant, name, kafkaType, cppType, defaultValue, range, importance, sentence)
#include <klamm/config.def>
#undef KLAMM_CONFIG

}  // namespace config
}  // namespace klamm
