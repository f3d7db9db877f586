// Templates, routes and requests. A template puts values only into text nodes and attributes, never into markup.
import { h } from "./vendor/preact.js";
import { useEffect, useState } from "./vendor/hooks.js";
import htm from "./vendor/htm.js";

export { useEffect, useLayoutEffect, useMemo, useRef, useState } from "./vendor/hooks.js";
export const html = htm.bind(h);
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
export const POLL_MS = 1000;
const PENDING_POLL_MS = 100;

/** Reads or writes local storage. Unlike a cookie, it is private to this port. The user may have turned it off. */
function stored(key, value) {
  try {
    return value === undefined ? localStorage.getItem(key) : localStorage.setItem(key, value);
  } catch {
    return null;
  }
}

/** Like useState, but survives a reload. */
export function usePreference(key, initial) {
  const [value, setValue] = useState(stored(key) ?? initial);
  return [value, (next) => (stored(key, next), setValue(next))];
}

export function useListener(name, listener) {
  useEffect(() => {
    addEventListener(name, listener);
    return () => removeEventListener(name, listener);
  }, []);
}

// Routes look like #/topic?topic=orders&page=2.

let offeredToken = null;

export function readRoute() {
  if (location.hash.startsWith("#token=")) {
    offeredToken = location.hash.slice("#token=".length);
    history.replaceState(null, "", "#/cluster");
  }
  const [, page, query] = location.hash.match(/^#?\/?(\w*)\??(.*)/);
  return { page, query: Object.fromEntries(new URLSearchParams(query)) };
}

export function link(page, query = {}) {
  const text = String(new URLSearchParams(Object.entries(query).filter(([, value]) => value != null)));
  return `#/${page}${text && "?"}${text}`;
}

/** Changes parameters of the current page. An empty value removes one. */
export function setQuery(changes) {
  const { page, query } = readRoute();
  for (const [key, value] of Object.entries(changes)) query[key] = value || null;
  location.replace(link(page, query));
}

/** Sends a GET, or a POST if there is a body. A failure's `status` is 0 if the console did not respond. */
export async function request(path, body, signal = AbortSignal.timeout(body ? 60000 : 5000)) {
  const token = offeredToken ?? stored("token");
  const options = { headers: { Authorization: `Bearer ${token}` }, signal };
  if (body) Object.assign(options, { method: "POST", body: JSON.stringify(body) });
  const response = await fetch(`api/${path}`, options).catch(() => null);
  if (response?.status === 401 && offeredToken === token) offeredToken = null;
  if (!response?.ok) {
    const message = response ? await response.text() : "The console is not responding.";
    throw Object.assign(new Error(message.trim() || `HTTP ${response.status}`), { status: response?.status ?? 0 });
  }
  stored("token", token); // only now, so that a link with a wrong token cannot lock the user out
  return response.json();
}

/** Waits for as long as the console does, because giving up would not stop the write. */
export const write = (path, body) => request(path, body, null);

/** Polls a page's data. `subject` says what `data` is about, which is the previous subject until a response arrives. */
export function usePolling(path, subject) {
  const [state, setState] = useState({});
  const [round, setRound] = useState(0);
  useListener("refresh", () => setRound((count) => count + 1));
  useListener("visibilitychange", refresh);
  useEffect(() => {
    let isActive = true;
    (async () => {
      for (let isFirst = true; isActive && (isFirst || !document.hidden); isFirst = false) {
        const result = await request(path).then(
          (data) => ({ data, subject, failure: null }),
          (failure) => ({ failure }),
        );
        if (isActive) setState((old) => ({ ...old, ...result }));
        await sleep(result.data?.isPending ? PENDING_POLL_MS : POLL_MS);
      }
    })();
    return () => (isActive = false);
  }, [path, round]);
  return state;
}

export const refresh = () => dispatchEvent(new Event("refresh"));

const NOTICE_MS = 5000;

/** Shows a notice, and returns a function that removes it. One with a `tone` or `isPending` does not go by itself. */
export function notify(text, options = {}) {
  const post = (name) => dispatchEvent(new CustomEvent(name, { detail: notice }));
  const notice = { text, ...options, dismiss: () => post("dismiss") };
  post("notice");
  if (!notice.tone && !notice.isPending) setTimeout(notice.dismiss, NOTICE_MS);
  return notice.dismiss;
}

export async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    notify("Copied");
  } catch {
    notify("The browser does not allow copying here. Select the text instead.");
  }
}
