#pragma once
// Defines KLAMM_ADDRESS_SANITIZER in a build with that sanitizer.

#if defined(__SANITIZE_ADDRESS__)
#define KLAMM_ADDRESS_SANITIZER 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define KLAMM_ADDRESS_SANITIZER 1
#endif
#endif
