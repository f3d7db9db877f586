# Every library that Klamm can use, and how to find it. This file is installed with klamm_find.cmake, which explains the options.
include(${CMAKE_CURRENT_LIST_DIR}/klamm_find.cmake)

# Compiled into the client.
klamm_library(asio Asio libasio-dev VERSION 1.22 TARGETS asio::asio PACKAGE asio HEADER asio/version.hpp TEST "ASIO_VERSION >= 102200")
klamm_library(json nlohmann-json nlohmann-json3-dev VERSION 3.11 TARGETS nlohmann_json::nlohmann_json PACKAGE nlohmann_json
              HEADER nlohmann/json.hpp TEST "NLOHMANN_JSON_VERSION_MAJOR * 100 + NLOHMANN_JSON_VERSION_MINOR >= 311")

# Linked by the client.
klamm_library(openssl OpenSSL libssl-dev VERSION 3 TARGETS OpenSSL::SSL PACKAGE OpenSSL PKG_CONFIG openssl)
klamm_library(zlib zlib zlib1g-dev TARGETS ZLIB::ZLIB zlibstatic PACKAGE ZLIB PKG_CONFIG zlib HEADER zlib.h LIBRARY z)
klamm_library(zstd zstd libzstd-dev VERSION 1.4 TARGETS zstd::libzstd zstd::libzstd_shared zstd::libzstd_static libzstd_shared libzstd_static
              PACKAGE zstd PKG_CONFIG libzstd HEADER zstd.h LIBRARY zstd TEST "ZSTD_VERSION_NUMBER >= 10400")
klamm_library(lz4 LZ4 liblz4-dev VERSION 1.9 TARGETS LZ4::lz4 lz4::lz4 LZ4::lz4_shared LZ4::lz4_static lz4_shared lz4_static
              PACKAGE lz4 PKG_CONFIG liblz4 HEADER lz4.h LIBRARY lz4 TEST "LZ4_VERSION_NUMBER >= 10900")
klamm_library(snappy Snappy libsnappy-dev TARGETS Snappy::snappy snappy PACKAGE Snappy PKG_CONFIG snappy HEADER snappy.h LIBRARY snappy)
klamm_library(deflate libdeflate libdeflate-dev TARGETS libdeflate::libdeflate_shared libdeflate::libdeflate_static
              PACKAGE libdeflate PKG_CONFIG libdeflate HEADER libdeflate.h LIBRARY deflate TEST 1)
klamm_library(re2 RE2 libre2-dev TARGETS re2::re2 re2 PACKAGE re2 PKG_CONFIG re2 HEADER re2/re2.h LIBRARY re2)

# Loaded at run time.
klamm_library(curl_headers libcurl libcurl4-openssl-dev VERSION 7.77 HEADERS_ONLY TARGETS CURL::libcurl
              HEADER curl/curl.h TEST "!defined(LIBCURL_VERSION_NUM) || LIBCURL_VERSION_NUM >= 0x074d00")
klamm_library(gssapi_headers "MIT Kerberos" libkrb5-dev HEADERS_ONLY HEADER gssapi/gssapi_ext.h TEST "__has_include(<krb5.h>)")
klamm_library(cjose_headers cjose libcjose-dev HEADERS_ONLY HEADER cjose/jws.h TEST 1)

# For the serializers, the broker and the tools.
klamm_library(cli11 CLI11 libcli11-dev VERSION 2.1 TARGETS CLI11::CLI11 PACKAGE CLI11
              HEADER CLI/Version.hpp TEST "CLI11_VERSION_MAJOR * 100 + CLI11_VERSION_MINOR >= 201")
klamm_library(xxhash xxHash libxxhash-dev VERSION 0.8 HEADERS_ONLY TARGETS xxHash::xxhash HEADER xxhash.h TEST "XXH_VERSION_NUMBER >= 800")
klamm_library(beast Boost libboost-dev VERSION 1.74 HEADERS_ONLY TARGETS Boost::beast Boost::headers
              HEADER boost/version.hpp TEST "BOOST_VERSION >= 107400 && __has_include(<boost/beast/version.hpp>)")
# Its CMake package is not used, because it also requires the HTTP libraries of parts that we do not link.
klamm_library(prometheus prometheus-cpp prometheus-cpp-dev TARGETS prometheus-cpp::core HEADER prometheus/text_serializer.h LIBRARY prometheus-cpp-core)
# Its package is in lower case: CMake's module Protobuf does not link Abseil. Debian ships the parser's header separately.
klamm_library(protobuf Protobuf "libprotobuf-dev libprotoc-dev" TARGETS protobuf::libprotobuf PACKAGE protobuf PKG_CONFIG protobuf
              HEADER google/protobuf/stubs/common.h LIBRARY protobuf
              TEST "GOOGLE_PROTOBUF_VERSION >= 3021000 && __has_include(<google/protobuf/compiler/parser.h>)")

# For the tests and examples, which use the targets of these packages directly.
klamm_library(gtest "GoogleTest with GoogleMock" "libgtest-dev libgmock-dev" VERSION 1.11 TARGETS GTest::gmock PACKAGE GTest)
klamm_library(sqlite SQLite libsqlite3-dev HEADER sqlite3.h LIBRARY sqlite3 TEST 1)
klamm_library(libpq libpq libpq-dev HEADER postgresql/libpq-fe.h LIBRARY pq TEST 1)
klamm_library(rdkafka librdkafka librdkafka-dev HEADER librdkafka/rdkafkacpp.h LIBRARY rdkafka++ TEST 1)
