#pragma once
// The input of a schema parser.

#include <klamm/serdes/schema.h>

#include <string>
#include <vector>

namespace klamm::serdes {

/// A schema with everything that it refers to. Threading: value type.
struct SchemaSource {
  struct Import {
    std::string name = {};  ///< the reference's name
    std::string text = {};
  };

  SchemaType type = SchemaType::Avro;
  std::string text = {};
  std::vector<Import> imports = {};  ///< direct and indirect, each name once, and each after those that it uses
};

}  // namespace klamm::serdes
