// Pages through a topic and follows its end. The server keeps no state: each result has a cursor for the next request.
import { POLL_MS, request, sleep } from "./core.js";

const PAGE = 50;
const MAX_RECORDS = 500;
const MAX_REQUESTS = 20; // for one press of "Load more"

/** Joins cursors, which look like "PARTITION:OFFSET,...". The last entry for a partition counts. */
function merged(...cursors) {
  const entries = cursors.join().split(",").filter(Boolean);
  return [...new Map(entries.map((entry) => [parseInt(entry), entry])).values()].join();
}

const after = (record) => `${record.partition}:${BigInt(record.offset) + 1n}`;

export class Reader {
  records = [];
  notes = [];
  scanned = 0;
  error = "";
  isLoading = true;
  isComplete = false;
  isFollowing = false;
  skippedAt = null; // when following last jumped to the end
  isHeld = () => false; // true while new rows would disturb the user
  #isClosed = false;
  #wantsMore = true;
  #openedAt = String(Date.now()); // where following starts in a partition that could not be read at first
  #newest;
  #next;

  constructor(search, onChange) {
    this.search = search;
    this.onChange = onChange;
    this.#next = search.from;
  }

  /** Sends one request at a time, so that loading and following cannot disturb each other's cursors. */
  async run() {
    while (!this.#isClosed) {
      try {
        if (this.#wantsMore || (this.isFollowing && this.#newest == null)) await this.#load();
        else if (this.isFollowing) await this.#follow();
      } catch (error) {
        this.error = error.message;
        this.#wantsMore = false;
      }
      this.isLoading = this.#wantsMore;
      this.onChange();
      if (!this.#wantsMore) await Promise.race([sleep(POLL_MS), new Promise((resolve) => (this.wake = resolve))]);
    }
  }

  loadMore() {
    this.isLoading = this.#wantsMore = true;
    this.wake?.();
    this.onChange();
  }

  stopLoading() {
    this.#wantsMore = false;
  }

  close() {
    this.#isClosed = true;
    this.stopLoading();
  }

  async #request(changes) {
    const page = await request("search", { ...this.search, ...changes });
    this.error = "";
    this.notes = page.notes;
    this.scanned += page.scanned;
    return page;
  }

  async #load() {
    for (let requests = 0, missing = PAGE; requests < MAX_REQUESTS && missing > 0; requests++) {
      const page = await this.#request({ from: this.#next, limit: String(missing) });
      this.#newest = merged(page.first, this.#newest); // a partition may be readable for the first time
      this.#next = page.next;
      this.isComplete = page.isComplete;
      this.records = [...this.records, ...page.records];
      missing -= page.records.length;
      this.onChange();
      if (page.isComplete || page.next === page.first || !this.#wantsMore) break;
    }
    this.#wantsMore = false;
  }

  async #follow() {
    if (document.hidden || this.isHeld()) return;
    const page = await this.#request({
      from: this.#newest,
      since: this.#openedAt,
      isBackward: false,
      limit: String(MAX_RECORDS),
    });
    if (!page.isComplete && page.records.length === MAX_RECORDS) return this.#jumpToEnd();
    this.#newest = page.next;
    this.#next = merged(page.first, this.#next);
    if (page.records.length === 0) return;
    this.records = [...page.records.reverse(), ...this.records];
    const dropped = this.records.splice(MAX_RECORDS);
    this.#next = merged(this.#next, dropped.reverse().map(after));
    this.isComplete &&= dropped.length === 0;
  }

  async #jumpToEnd() {
    const page = await this.#request({});
    this.skippedAt = Date.now();
    [this.records, this.#newest, this.#next, this.isComplete] = [page.records, page.first, page.next, page.isComplete];
  }
}
