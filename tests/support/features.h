#pragma once
// Statements that skip a test if Klamm is built without an optional library. The program needs klamm_use_features().

#include <gtest/gtest.h>

#ifdef KLAMM_HAS_CJOSE
#define KLAMM_NEEDS_CJOSE static_cast<void>(0)
#else
#define KLAMM_NEEDS_CJOSE GTEST_SKIP() << "Klamm is built without cjose"
#endif

#ifdef KLAMM_HAS_CURL
#define KLAMM_NEEDS_CURL static_cast<void>(0)
#else
#define KLAMM_NEEDS_CURL GTEST_SKIP() << "Klamm is built without libcurl"
#endif

#ifdef KLAMM_HAS_GSSAPI
#define KLAMM_NEEDS_GSSAPI static_cast<void>(0)
#else
#define KLAMM_NEEDS_GSSAPI GTEST_SKIP() << "Klamm is built without MIT Kerberos"
#endif

#ifdef KLAMM_HAS_PROTOBUF
#define KLAMM_NEEDS_PROTOBUF static_cast<void>(0)
#else
#define KLAMM_NEEDS_PROTOBUF GTEST_SKIP() << "Klamm is built without Protobuf"
#endif
