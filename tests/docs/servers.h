#pragma once
// Returns the address that replaces "localhost:9092" in the docs' code blocks.

#include <cstdlib>

namespace docs {

inline const char* servers() {
  const char* address = std::getenv("DOCS_SERVERS");
  return address == nullptr ? "localhost:9092" : address;
}

}  // namespace docs
