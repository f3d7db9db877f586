#include <klamm/version.h>

#define KLAMM_QUOTED(text) #text
#define KLAMM_DOTTED(first, second, third) KLAMM_QUOTED(first) "." KLAMM_QUOTED(second) "." KLAMM_QUOTED(third)
static_assert(std::string_view(KLAMM_VERSION) ==
                  KLAMM_DOTTED(KLAMM_VERSION_MAJOR, KLAMM_VERSION_MINOR, KLAMM_VERSION_PATCH),
              "klamm/version.h must have the version that CMakeLists.txt sets");
#undef KLAMM_DOTTED
#undef KLAMM_QUOTED

namespace klamm {

std::string_view version() noexcept { return KLAMM_VERSION; }

}  // namespace klamm
