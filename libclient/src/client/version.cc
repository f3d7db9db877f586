#include <klamm/version.h>

namespace klamm {

std::string_view version() noexcept { return KLAMM_VERSION; }

}  // namespace klamm
