#include <cxxabi.h>
#include <gtest/gtest.h>
#include <klamm/exceptions.h>

#include <cstdlib>
#include <string>
#include <typeinfo>
#include <vector>

#include "base/result.h"

namespace klamm {
namespace {

TEST(Error, MessageIncludesContextDescriptionAndName) {
  const Error error(ErrorCode::LeaderNotAvailable);
  EXPECT_EQ(error.message(), "the partition has no leader at the moment (LEADER_NOT_AVAILABLE)");
  EXPECT_EQ(Error(ErrorCode::TopicAlreadyExists, "Topic 'x' already exists.").message(),
            "Topic 'x' already exists. (TOPIC_ALREADY_EXISTS)");
  EXPECT_EQ(Error(ErrorCode::InvalidConfig, "Unknown topic config name: retention.msec").message(),
            "Unknown topic config name: retention.msec (INVALID_CONFIG)");
  EXPECT_TRUE(error.retriable());
  EXPECT_FALSE(Error());
}

TEST(Error, MessageEscapesControlCharacters) {
  EXPECT_EQ(Error(ErrorCode::InvalidRequest, "\x1b[2J\r\x7f\xc2\x9b §\nb").message(),
            "\\x1b[2J\\x0d\\x7f\\u009b §\nb (INVALID_REQUEST)");
}

TEST(Error, MessageDoesNotRepeatTheCodeOfItsCause) {
  const Error cause(ErrorCode::RequestTimedOut, "no response");
  EXPECT_EQ(Error(cause.code(), "expired: " + cause.message()).message(), "expired: no response (REQUEST_TIMED_OUT)");
}

TEST(Error, PrintsReadablyInTestFailures) {
  EXPECT_EQ(testing::PrintToString(ErrorCode::LeaderNotAvailable), "LEADER_NOT_AVAILABLE (5)");
  EXPECT_EQ(testing::PrintToString(std::vector{ErrorCode::None}), "{ NONE (0) }");
  EXPECT_EQ(testing::PrintToString(Error(ErrorCode::TopicAlreadyExists, "Topic 'x' already exists.")),
            "Topic 'x' already exists. (TOPIC_ALREADY_EXISTS)");
}

/// Checks the type's name as terminate(), GoogleTest and crash reporters print it.
void expectThrownAs(ErrorCode code, const std::string& className) {
  try {
    throwError(code);
  } catch (const KafkaException& thrown) {
    char* const name = abi::__cxa_demangle(typeid(thrown).name(), nullptr, nullptr, nullptr);
    EXPECT_EQ(name, "klamm::" + className);
    std::free(name);
    EXPECT_EQ(dynamic_cast<const RetriableException*>(&thrown) != nullptr, isRetriable(code)) << className;
  }
}

TEST(Error, EachExceptionHasItsOwnNameAndTheRightBase) {
#define KLAMM_ERROR(code, name, kafkaName, exception, isRetriable, sentence) \
  expectThrownAs(ErrorCode::name, #exception);
#include <klamm/errors.def>
#undef KLAMM_ERROR
}

TEST(Error, LooksUpEveryCodeByNumber) {
#define KLAMM_ERROR(code, name, kafkaName, exception, isRetriable, sentence) \
  EXPECT_EQ(errorName(ErrorCode::name), kafkaName);
#include <klamm/errors.def>
#undef KLAMM_ERROR
  EXPECT_EQ(errorFromWire(9999), ErrorCode::UnknownServerError);
  EXPECT_EQ(errorFromWire(-1001), ErrorCode::UnknownServerError);
  EXPECT_EQ(errorFromWire(136), ErrorCode::ControllerIdNotRegistered);
}

}  // namespace
}  // namespace klamm
