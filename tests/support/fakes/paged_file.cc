#include "support/fakes/paged_file.h"

#include <algorithm>

namespace klamm::test {

std::size_t PagedFile::read(std::uint64_t offset, std::span<std::byte> into) const {
  if (offset >= seen_.size) return 0;
  const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(into.size(), seen_.size - offset));
  for (std::size_t done = 0; done < count;) {
    const std::size_t index = (offset + done) / kPage;
    const std::size_t from = (offset + done) % kPage;
    const std::size_t length = std::min(count - done, kPage - from);
    const auto page = index < seen_.pages.size() ? seen_.pages[index] : nullptr;
    const std::size_t available = page != nullptr && page->size() > from ? std::min(length, page->size() - from) : 0;
    if (available > 0) std::copy_n(page->begin() + static_cast<std::ptrdiff_t>(from), available, into.begin() + done);
    std::fill_n(into.begin() + static_cast<std::ptrdiff_t>(done + available), length - available, std::byte{0});
    done += length;
  }
  return count;
}

PagedFile::Page& PagedFile::change(std::size_t index) {
  if (seen_.pages.size() <= index) seen_.pages.resize(index + 1);
  std::shared_ptr<Page>& page = seen_.pages[index];
  if (page == nullptr)
    page = std::make_shared<Page>();
  else if (page.use_count() > 1)
    page = std::make_shared<Page>(*page);
  lost_.erase(index);
  return *page;
}

void PagedFile::write(std::uint64_t offset, BytesView bytes) {
  seen_.size = std::max(seen_.size, offset + bytes.size());
  while (!bytes.empty()) {
    const std::size_t from = offset % kPage;
    const std::size_t length = std::min(bytes.size(), kPage - from);
    Page& page = change(offset / kPage);
    if (page.size() < from + length) page.resize(from + length);
    std::copy_n(bytes.begin(), length, page.begin() + static_cast<std::ptrdiff_t>(from));
    offset += length;
    bytes = bytes.subspan(length);
  }
}

void PagedFile::Content::fit() {
  pages.resize((size + kPage - 1) / kPage);
  const std::size_t last = size % kPage;
  if (last == 0 || pages.back() == nullptr || pages.back()->size() <= last) return;
  pages.back() =
      std::make_shared<Page>(pages.back()->begin(), pages.back()->begin() + static_cast<std::ptrdiff_t>(last));
}

void PagedFile::truncate(std::uint64_t size) {
  seen_.size = size;
  seen_.fit();
  lost_.erase(lost_.lower_bound(seen_.pages.size()), lost_.end());
}

void PagedFile::sync() {
  Content next = seen_;
  for (const std::size_t page : lost_) next.pages[page] = page < stored_.pages.size() ? stored_.pages[page] : nullptr;
  stored_ = std::move(next);
}

void PagedFile::failSync(Random& random) {
  for (std::size_t i = 0; i < seen_.pages.size(); ++i) {
    const bool isStored = i < stored_.pages.size() && stored_.pages[i] == seen_.pages[i];
    if (!isStored && random.below(4) != 0) lost_.insert(i);
  }
}

void PagedFile::writeBack(Random& random, std::uint64_t percent) {
  if (random.below(100) < percent) {
    stored_.size = seen_.size;
    stored_.fit();
  }
  for (std::size_t i = 0; i < std::min(seen_.pages.size(), stored_.pages.size()); ++i)
    if (!lost_.contains(i) && random.below(100) < percent) stored_.pages[i] = seen_.pages[i];
  stored_.fit();
}

std::shared_ptr<PagedFile::Page> PagedFile::tear(const std::shared_ptr<Page>& before,
                                                 const std::shared_ptr<Page>& after, std::uint64_t sectors) {
  constexpr std::size_t kSector = 512;
  Page page = before != nullptr ? *before : Page();
  const Page next = after != nullptr ? *after : Page();
  page.resize(std::max(page.size(), next.size()));
  const std::size_t written = std::min(sectors * kSector, page.size());
  for (std::size_t i = 0; i < written; ++i) page[i] = i < next.size() ? next[i] : std::byte{0};
  return std::make_shared<Page>(std::move(page));
}

void PagedFile::losePower(Random& random, std::uint64_t percent) {
  if (stored_.size != seen_.size && random.below(100) < percent) stored_.size = seen_.size;
  const std::size_t pages = (stored_.size + kPage - 1) / kPage;
  stored_.pages.resize(pages);
  for (std::size_t i = 0; i < std::min(pages, seen_.pages.size()); ++i) {
    if (lost_.contains(i) || stored_.pages[i] == seen_.pages[i] || random.below(100) >= percent) continue;
    constexpr std::uint64_t kSectors = 8;
    stored_.pages[i] =
        random.below(4) == 0 ? tear(stored_.pages[i], seen_.pages[i], random.below(kSectors)) : seen_.pages[i];
  }
  stored_.fit();
  seen_ = stored_;
  lost_.clear();
}

}  // namespace klamm::test
