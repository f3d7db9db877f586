// The frame around the pages: navigation, keys, themes, and the states in which there is no page to show.
import { render } from "./vendor/preact.js";
import { html, link, readRoute, useListener, usePolling, usePreference, useState } from "./core.js";
import { ClusterPage } from "./cluster.js";
import { clock, count, duration, sentence, visible } from "./format.js";
import { GroupsPage } from "./groups.js";
import { Nodes } from "./nodes.js";
import { Badge, Banner, closeDialog, Dialog, Empty, Icon, IconButton, Loading } from "./parts.js";
import { RecordsPage } from "./records.js";
import { TopicPage } from "./topic.js";

const PAGES = [
  { name: "cluster", title: "Cluster", view: ClusterPage },
  { name: "topic", title: "Topics", view: TopicPage },
  { name: "records", title: "Records", view: RecordsPage },
  { name: "groups", title: "Groups", view: GroupsPage },
];
const KEYS = [
  ["1 2 3 4", "Go to a page"],
  ["/", "Search"],
  ["j k", "Go to the next or previous row"],
  ["Enter", "Open the row"],
  ["f", "Follow new records"],
  ["r", "Reload the records"],
  ["t", "Switch the theme"],
  ["Esc", "Close, or leave a field"],
];
const STALE_MS = 5000;

/** An element with a data-key attribute responds to that key. */
function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
  const rows = [...document.querySelectorAll(".open")];
  const step = { j: 1, k: -1, ...(rows.includes(event.target) && { ArrowDown: 1, ArrowUp: -1 }) }[event.key];
  if (event.target.type === "search" && (event.key === "Enter" || event.key === "ArrowDown")) {
    rows[0]?.focus();
  } else if (event.target.matches("input, select, textarea")) {
    if (event.key !== "Escape") return;
    event.target.blur();
  } else if (step) {
    rows[rows.indexOf(event.target) + step]?.focus();
  } else {
    const target = [...document.querySelectorAll("[data-key]")].find((element) => element.dataset.key === event.key);
    if (!target) return;
    target.matches("input") ? target.focus() : target.click();
  }
  event.preventDefault();
}

/** A button that opens its children in a dialog. */
function Popup({ title, label, children, ...rest }) {
  const [isOpen, setOpen] = useState(false);
  return html`
    <button class="quiet" title=${title} aria-label=${title} onClick=${() => setOpen(true)} ...${rest}>${label}</button>
    ${
      isOpen &&
      html`
      <${Dialog} title=${title} onClose=${() => setOpen(false)}>
        ${children}
        <div class="tools"><button onClick=${closeDialog}>Close</button></div>
      <//>`
    }`;
}

const Shortcuts = () => html`
  <${Popup} title="Keyboard shortcuts" label=${html`<${Icon} name="keys" />`} data-key="?">
    <dl>${KEYS.map(([keys, text]) => html`<dt>${keys.split(" ").map((key) => html`<kbd>${key}</kbd>`)}</dt><dd>${text}</dd>`)}</dl>
  <//>`;

/** Warnings come and go during a failover. In the page, they would move the buttons under the pointer. */
const Warnings = ({ data }) =>
  data?.warnings?.length > 0 &&
  !data.error &&
  html`
  <${Popup} title="Some data is missing" label=${html`<${Badge} tone="warn">${count(data.warnings.length, "warning")}<//>`}>
    <div class="stack">${data.warnings.map((text) => html`<${Banner}>${sentence(text)}<//>`)}</div>
  <//>`;

function ThemeButton() {
  const [theme, setTheme] = usePreference("theme", "");
  document.documentElement.style.colorScheme = theme;
  const isDark = () => (theme ? theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches);
  return html`<${IconButton} name="theme" label="Switch the theme" data-key="t" onClick=${() => setTheme(isDark() ? "light" : "dark")} />`;
}

function Notices() {
  const [notices, setNotices] = useState([]);
  useListener("notice", ({ detail }) => setNotices((old) => [...old, detail]));
  useListener("dismiss", ({ detail }) => setNotices((old) => old.filter((notice) => notice !== detail)));
  const show = ({ text, title, tone, isPending, dismiss }) =>
    tone
      ? html`<${Banner} tone=${tone} title=${title} onDismiss=${dismiss}>${text}<//>`
      : html`<p class="notice ${isPending ? "pending" : ""}">${text}</p>`;
  return html`<div class="notices" role="status" aria-label="Notices">${notices.map(show)}</div>`;
}

function Freshness({ data, failure }) {
  if (failure) return html`<${Badge} tone="bad">${failure.status === 401 ? "Locked" : "Disconnected"}<//>`;
  if (data?.error) return html`<${Badge} tone="bad">Not connected<//>`;
  if (!data?.takenAt) return html`<${Badge}>Connecting<//>`;
  const age = Math.max(1000, data.now - data.takenAt);
  return html`<${Badge} tone=${age > STALE_MS ? "warn" : "good"}>Updated ${duration(age)} ago<//>`;
}

function Content({ page, query, data, failure }) {
  if (failure?.status === 401)
    return html`<${Empty} icon="lock" title="This console needs its token">
      Open the whole link that <code>klamm</code> printed when it started. The link ends with <code>#token=…</code><//>`;
  const [title, reason] = failure
    ? ["Cannot reach the console", failure.status ? failure.message : "Check that klamm is still running."]
    : ["Cannot read the cluster", data?.error];
  if (!data?.content && !reason) return html`<${Loading}>${data ? `Connecting to ${data.bootstrap}…` : "Loading…"}<//>`;
  const shown = { ...data, isStale: !!reason, isDisconnected: !!failure };
  if (!data?.content)
    return html`<${Empty} icon="warning" title=${title}>${sentence(reason)} This page keeps trying.<//>
                ${data?.ownNodes && html`<${Nodes} data=${shown} />`}`;
  return html`
    ${reason && html`<${Banner} tone="bad" title="${title}.">${sentence(reason)} This page shows the state at ${clock(data.takenAt)}.<//>`}
    <div class="stack ${reason ? "stale" : ""}"><${page.view} data=${shown} query=${query} /></div>`;
}

function App() {
  const [{ page: name, query }, setRoute] = useState(readRoute);
  useListener("hashchange", () => setRoute(readRoute()));
  useListener("keydown", onKey);
  const page = PAGES.find((entry) => entry.name === name) ?? PAGES[0];
  const subject = JSON.stringify([page.name, query.topic, query.group]);
  const state = usePolling(`${page.name}?${new URLSearchParams(query)}`, subject);
  document.title = visible([query.topic ?? query.group, page.title, "Klamm"].filter(Boolean).join(" · "));
  const tab = (entry, i) => html`
    <a href=${link(entry.name)} data-key=${i + 1} aria-current=${entry === page ? "page" : null}><${Icon} name=${entry.name} />${entry.title}</a>`;
  return html`
    <header class="top">
      <span class="brand"><img src="logo.svg" alt="" />Klamm</span>
      <nav>${PAGES.map(tab)}</nav>
      <div class="tools">
        ${state.data?.allowsWrites === false && html`<span class="tag" title="To write, start the console with --allow-writes">Read-only</span>`}
        <${Warnings} data=${state.data} /><${Freshness} ...${state} /><${Shortcuts} /><${ThemeButton} />
      </div>
    </header>
    <main class="stack">
      <${Content} key=${subject} page=${page} query=${query} data=${state.subject === subject ? state.data : null} failure=${state.failure} />
    </main>
    <${Notices} />`;
}

render(html`<${App} />`, document.getElementById("app"));
