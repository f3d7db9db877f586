#pragma once
// A file as the source or the target of a copy. file_format.h describes it.

#include <memory>

#include "copy/model.h"

namespace klamm::tools::copy {

/// Reads the whole file once, so that a damaged or incomplete one is refused before anything is written.
[[nodiscard]] std::unique_ptr<Source> fileSource(const std::string& path, Permissions permissions);

/// The file is its own journal: its last records tell where the copy continues. `source` must outlive the target.
[[nodiscard]] std::unique_ptr<Target> fileTarget(const std::string& path, const Contents& source,
                                                 Permissions permissions);

}  // namespace klamm::tools::copy
