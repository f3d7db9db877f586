#pragma once
// Producer and consumer calls for Asio 1.22 or Boost.Asio 1.81, and later versions. No other header needs Asio.
//
//     auto records = co_await klamm::asyncPoll(consumer, asio::use_awaitable);
//     auto sent = co_await klamm::asyncSend(producer, record, asio::use_awaitable);
//
// For Boost.Asio, define KLAMM_USE_BOOST_ASIO before you include this file.
//
// Each function takes any completion token. A handler's first parameter is a std::exception_ptr, which co_await throws.
// The handler runs on its associated executor, and never inside the call. Wrap a plain callback in bind_executor(), or
// it runs on Asio's system threads. A cancelled operation fails with Asio's system_error for operation_aborted.
//
// Closing or destroying a client completes its pending operations. You may stop the io_context at any time, and destroy
// it once run() has returned. That destroys the pending handlers without calling them; their records are still sent.
// If several threads run the io_context, use each consumer from one strand.
// Serializers and deserializers run on your thread. Those of klamm::serdes block it while they look up a new schema.

#include <klamm/detail/cxx23.h>

#include <klamm/consumer.h>
#include <klamm/detail/asio_operations.h>
#include <klamm/producer.h>
#include <klamm/share_consumer.h>

#include <chrono>
#include <concepts>
#include <optional>
#include <utility>

namespace klamm {
// Lets one program use both libraries, in different source files.
#ifdef KLAMM_USE_BOOST_ASIO
inline namespace with_boost_asio {
#else
inline namespace with_asio {
#endif

/// Sends a record and completes with its RecordMetadata. Works like Producer::sendOrQueue(), but if there is no room,
/// the operation keeps the record and waits for up to max.block.ms. A partition's records keep the order in which their
/// operations started. Views in the record must stay valid until the operation starts. Cancelling ends the wait, but
/// the record is still sent.
template <class K, class V, class Token, std::same_as<ProducerRecord<K, V>> Record = ProducerRecord<K, V>>
auto asyncSend(Producer<K, V>& producer, Record record, Token&& token) {
  auto start = [&producer, record = std::move(record)](auto done) {
    detail::SendAccess::sendWhenRoom(producer, record, std::move(done));
  };
  return detail::adapt<RecordMetadata>(std::move(start), std::forward<Token>(token));
}

/// Like Producer::flush(). Cancelling ends the wait.
template <class K, class V, class Token>
auto asyncFlush(Producer<K, V>& producer, Token&& token) {
  return detail::adapt<>([&producer](auto done) { producer.flushAsync(std::move(done)); }, std::forward<Token>(token));
}

/// Like Producer::initTransactions(). Transaction calls ignore cancellation, because their outcome would be unknown.
template <class K, class V, class Token>
auto asyncInitTransactions(Producer<K, V>& producer, Token&& token) {
  auto start = [&producer](auto done) { producer.initTransactionsAsync(std::move(done)); };
  return detail::adapt<>(start, std::forward<Token>(token), detail::OnCancel::Ignore);
}

/// Like Producer::sendOffsetsToTransaction(). Ignores cancellation.
template <class K, class V, class Token>
auto asyncSendOffsetsToTransaction(Producer<K, V>& producer, OffsetMap offsets, ConsumerGroupMetadata group,
                                   Token&& token) {
  auto start = [&producer, offsets = std::move(offsets), group = std::move(group)](auto done) {
    producer.sendOffsetsToTransactionAsync(offsets, group, std::move(done));
  };
  return detail::adapt<>(std::move(start), std::forward<Token>(token), detail::OnCancel::Ignore);
}

/// Like Producer::commitTransaction(). Ignores cancellation.
template <class K, class V, class Token>
auto asyncCommitTransaction(Producer<K, V>& producer, Token&& token) {
  auto start = [&producer](auto done) { producer.commitTransactionAsync(std::move(done)); };
  return detail::adapt<>(start, std::forward<Token>(token), detail::OnCancel::Ignore);
}

/// Like Producer::abortTransaction(). Ignores cancellation.
template <class K, class V, class Token>
auto asyncAbortTransaction(Producer<K, V>& producer, Token&& token) {
  auto start = [&producer](auto done) { producer.abortTransactionAsync(std::move(done)); };
  return detail::adapt<>(start, std::forward<Token>(token), detail::OnCancel::Ignore);
}

/// Like Producer::close(). Ignores cancellation.
template <class K, class V, class Token>
auto asyncClose(Producer<K, V>& producer, Timeout timeout, Token&& token) {
  auto start = [&producer, timeout](auto done) { producer.closeAsync(std::move(done), timeout); };
  return detail::adapt<>(start, std::forward<Token>(token), detail::OnCancel::Ignore);
}
template <class K, class V, class Token>
auto asyncClose(Producer<K, V>& producer, Token&& token) {
  return asyncClose(producer, Millis::max(), std::forward<Token>(token));
}

/// Polls until a position advances or `timeout` expires, and completes with the ConsumerRecords. Listeners and commit
/// callbacks run on the handler's executor meanwhile. It fails where Consumer::poll() would throw, also after a later
/// unsubscribe() or wakeup(). Do not move the consumer while this is pending.
///
/// With manual commits, close() and the destructor report the partitions as lost until the next poll or a commit that
/// covers the records, because the event loop may have stopped halfway.
///
/// A cancelled poll has taken no records. If the result is destroyed before any of its methods was called, as Asio's
/// `||` operator may do, the next poll returns its records again. That operator also hides errors, so prefer `timeout`.
template <class K, class V, class Token>
auto asyncPoll(Consumer<K, V>& consumer, Timeout timeout, Token&& token) {
  return detail::pollWhenReady<ConsumerRecords<K, V>>(consumer, timeout, std::forward<Token>(token));
}
/// Polls without a timeout.
template <class K, class V, class Token>
auto asyncPoll(Consumer<K, V>& consumer, Token&& token) {
  return asyncPoll(consumer, Millis::max(), std::forward<Token>(token));
}

/// Like Consumer::commitSync(). Cancelling ends the wait, but not the commit.
template <class K, class V, class Token>
auto asyncCommit(Consumer<K, V>& consumer, OffsetMap offsets, Token&& token) {
  auto start = [&consumer, offsets = std::move(offsets)](auto done) {
    consumer.commitWithRetries(offsets, std::move(done));
  };
  return detail::adapt<>(std::move(start), std::forward<Token>(token));
}
template <class K, class V, class Token>
auto asyncCommit(Consumer<K, V>& consumer, Token&& token) {
  auto start = [&consumer](auto done) { consumer.commitWithRetries(std::nullopt, std::move(done)); };
  return detail::adapt<>(start, std::forward<Token>(token));
}

/// Like Consumer::close(), but the listener may extend its revocation. Ignores cancellation.
template <class K, class V, class Token>
auto asyncClose(Consumer<K, V>& consumer, const CloseOptions& options, Token&& token) {
  return detail::closeWhenReady(consumer, options, std::forward<Token>(token));
}
template <class K, class V, class Token>
auto asyncClose(Consumer<K, V>& consumer, Token&& token) {
  return asyncClose(consumer, CloseOptions(), std::forward<Token>(token));
}

/// Like ShareConsumer::poll(). A cancelled poll has taken no records. If the result is destroyed before any of its
/// methods was called, the next poll returns its records again. Do not move the consumer while this is pending, and do
/// not start a second poll: in implicit mode, it would accept the records of the first.
template <class K, class V, class Token>
auto asyncPoll(ShareConsumer<K, V>& consumer, Timeout timeout, Token&& token) {
  return detail::pollWhenReady<ConsumerRecords<K, V>>(consumer, timeout, std::forward<Token>(token));
}
/// Polls without a timeout.
template <class K, class V, class Token>
auto asyncPoll(ShareConsumer<K, V>& consumer, Token&& token) {
  return asyncPoll(consumer, Millis::max(), std::forward<Token>(token));
}

/// Like ShareConsumer::commitSync(), and completes with the AcknowledgementResults. Cancelling ends only the wait.
template <class K, class V, class Token>
auto asyncCommit(ShareConsumer<K, V>& consumer, Token&& token) {
  auto start = [&consumer](auto done) {
    consumer.commitWithRetries([done](const AcknowledgementResults& results) { done(results, Error()); });
  };
  return detail::adapt<AcknowledgementResults>(start, std::forward<Token>(token));
}

/// Like ShareConsumer::close(). Ignores cancellation.
template <class K, class V, class Token>
auto asyncClose(ShareConsumer<K, V>& consumer, Timeout timeout, Token&& token) {
  return detail::closeWhenReady(consumer, timeout, std::forward<Token>(token));
}
template <class K, class V, class Token>
auto asyncClose(ShareConsumer<K, V>& consumer, Token&& token) {
  return asyncClose(consumer, CloseOptions().timeout, std::forward<Token>(token));
}

}  // namespace with_asio
}  // namespace klamm
