#include "base/shared_library.h"

#include <gtest/gtest.h>

namespace klamm {
namespace {

TEST(SharedLibrary, TheErrorNamesThePackageToInstall) {
  EXPECT_EQ(SharedLibrary::load({"libabsent.so.1", "libabsent1"}, "OIDC").error().context(),
            "OIDC needs libabsent.so.1, which cannot be loaded; install the package libabsent1");
}

}  // namespace
}  // namespace klamm
