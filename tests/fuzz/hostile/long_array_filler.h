#pragma once
// Messages that are small on the wire but large in memory.

#include "support/fixtures/filler.h"

namespace klamm::hostile {

/// What the elements of the long array look like.
enum class ElementSize {
  Least,  ///< the smallest encoding: empty strings, empty or null lists
  Plain,  ///< realistic: eight-letter strings, one element in every list
};

/// Fills a new message so that its `target`-th array, in traversal order, has `length` elements. Each enclosing list
/// has one. Threading: one thread.
class LongArrayFiller final : public protocol::test::Filler {
 public:
  LongArrayFiller(std::int16_t version, std::size_t target, std::size_t length, ElementSize elementSize)
      : Filler(version), target_(target), length_(length), elementSize_(elementSize) {}

  /// False if the version has too few arrays.
  [[nodiscard]] bool found() const noexcept { return found_; }

 protected:
  std::int64_t number(const protocol::Field&, protocol::NumberKind, std::int64_t current) override { return current; }
  void float64(const protocol::Field&, double&) override {}
  void uuid(const protocol::Field&, Uuid&) override {}
  void text(const protocol::Field& f, std::string& value) override {
    if (carried(f)) value = shortText();
  }
  void nullableText(const protocol::Field& f, std::optional<std::string>& value) override {
    if (!carried(f)) return;
    if (elementSize_ == ElementSize::Least && inside_ && isNullable(f))
      value.reset();
    else
      value = shortText();
  }
  void bytes(const protocol::Field&, Buffer&) override {}
  void nullableBytes(const protocol::Field& f, std::optional<Buffer>& value) override {
    if (carried(f)) value = Buffer();
  }
  void records(const protocol::Field& f, std::optional<BufferChain>& value) override {
    if (carried(f)) value = BufferChain();
  }
  Presence array(const protocol::Field& f, protocol::MutableArray value, bool) override {
    if (!carried(f)) return Presence::Absent;
    const bool isTarget = !inside_ && seen_ == target_;
    if (!inside_) ++seen_;
    if (inside_ && elementSize_ == ElementSize::Least) return Presence::Present;
    if (isTarget) {
      inside_ = true;
      found_ = true;
    }
    const std::size_t count = isTarget ? length_ : 1;
    value.assign(count);
    for (std::size_t i = 0; i < count; ++i) value.visit(i, *this);
    if (isTarget) inside_ = false;
    return Presence::Present;
  }

 private:
  [[nodiscard]] std::string shortText() const { return elementSize_ == ElementSize::Plain ? "abcdefgh" : ""; }

  std::size_t target_;
  std::size_t length_;
  ElementSize elementSize_;
  std::size_t seen_ = 0;
  bool inside_ = false;
  bool found_ = false;
};

}  // namespace klamm::hostile
