// The building blocks of all pages.
import { html, setQuery, useEffect, useLayoutEffect, useRef } from "./core.js";
import { integer, visible } from "./format.js";

const ICONS = {
  cluster: "M2.5 2.5h11v4.5h-11zM2.5 9h11v4.5h-11zM5 4.75h.01M5 11.25h.01",
  topic: "M8 2l6 3-6 3-6-3zM2 8l6 3 6-3M2 11l6 3 6-3",
  records: "M6 4h8M6 8h8M6 12h8M2.5 4h.5M2.5 8h.5M2.5 12h.5",
  groups:
    "M6 7.5a2.5 2.5 0 100-5 2.5 2.5 0 000 5zM1.5 13.5c.5-4.5 8.5-4.5 9 0M11 3c2 .7 2 3.3 0 4M12.5 10c1.2.7 1.8 2 2 3.5",
  search: "M7 12A5 5 0 107 2a5 5 0 000 10zM11 11l3 3",
  theme: "M13.5 9.5A5.8 5.8 0 016.5 2.5a5.8 5.8 0 107 7z",
  keys: "M1.5 4h13v8h-13zM4 6.5h.01M6.7 6.5h.01M9.3 6.5h.01M12 6.5h.01M5 9.5h6",
  warning: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5h.01",
  lock: "M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 015 0v2",
  copy: "M5.5 5.5h8v8h-8zM10.5 5.5v-3h-8v8h3",
  download: "M8 2.5v8M5 7.5l3 3 3-3M3 13.5h10",
  close: "M4 4l8 8M12 4l-8 8",
  plus: "M8 3v10M3 8h10",
  minus: "M3 8h10",
  check: "M3 8.5l3.5 3.5L13 4.5",
  play: "M4.5 3l8 5-8 5z",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  power: "M8 2v6M4.7 4.2a5.2 5.2 0 106.6 0",
  cut: "M1.5 8H5M11 8h3.5M9.5 3l-3 10",
  fault: "M9 1.5L3.5 9H8l-1 5.5L12.5 7H8z",
  leader: "M3 12.5L2 4.5l3.5 3L8 3l2.5 4.5 3.5-3-1 8z",
};
const HEALTH = {
  healthy: ["good", "Healthy"],
  "under-replicated": ["warn", "Under-replicated"],
  "under-min-isr": ["bad", "Below min. ISR"],
  "leader-unreachable": ["bad", "Leader unreachable"],
  offline: ["bad", "No leader"],
};

export const Icon = ({ name }) =>
  html`<svg class="icon" viewBox="0 0 16 16" aria-hidden="true"><path d=${ICONS[name]} /></svg>`;

export const IconButton = ({ name, label, ...rest }) =>
  html`<button type="button" class="quiet" title=${label} aria-label=${label} ...${rest}><${Icon} name=${name} /></button>`;

export const Badge = ({ tone = "", children }) => html`<span class="badge ${tone}">${children}</span>`;
export const Health = ({ of }) => html`<${Badge} tone=${HEALTH[of][0]}>${HEALTH[of][1]}<//>`;

/** More than a topic's name can have. Only a hostile client chooses a longer id. */
const LONGEST_NAME = 300;

/** A name in a table. It wraps, preferably after a dot, because any part that is left out may be the one that differs. */
export function Name({ of }) {
  const text = visible(of);
  const shown = text.length > LONGEST_NAME ? `${text.slice(0, LONGEST_NAME).toWellFormed()}…` : text;
  return html`<span class="wrapped" title=${text}>${shown.split(/(?<=[._])/).map((part) => html`${part}<wbr />`)}</span>`;
}

export const Heading = ({ parent, title, badge, facts = [], children }) => html`
  <div class="heading">
    <div>
      <h1>${parent && html`<a href=${parent[1]}>${parent[0]}</a><i>/</i>`}<span>${title}</span>${badge}</h1>
      <p>${facts.filter(Boolean).join(" · ")}</p>
    </div>
    <div class="tools">${children}</div>
  </div>`;

export const Card = ({ title, tools, kind = "", children }) => html`
  <section class="card ${kind}" aria-label=${title}>
    <header><h2>${title}</h2><div class="tools">${tools}</div></header>
    ${children}
  </section>`;

export const Banner = ({ tone = "warn", title, onDismiss, children }) => html`
  <div class="banner ${tone}" role="status">
    <${Icon} name="warning" /><p>${title && html`<strong>${title} </strong>`}${children}</p>
    ${onDismiss && html`<${IconButton} name="close" label="Dismiss" onClick=${onDismiss} />`}
  </div>`;

export const Empty = ({ icon, title, children }) =>
  html`<div class="empty"><${Icon} name=${icon} /><h3>${title}</h3><p>${children}</p></div>`;

export const Loading = ({ children }) =>
  html`<div class="empty" role="status"><i class="spinner" /><p>${children}</p></div>`;

/** A column is [title, cell, class]. A click anywhere in a row follows its element of class "open". */
export function Table({ columns, rows, keyOf, selected }) {
  const open = (event) => {
    if (!event.target.closest("a, button") && !String(getSelection()))
      event.currentTarget.querySelector(".open")?.click();
  };
  const row = (item) => html`
    <tr key=${keyOf(item)} class=${keyOf(item) === selected ? "selected" : ""} onClick=${open}>
      ${columns.map(([, cell, kind]) => html`<td class=${kind}>${cell(item)}</td>`)}
    </tr>`;
  return html`
    <div class="scroll"><table>
      <thead><tr>${columns.map(([title, , kind]) => html`<th class=${kind}>${title}</th>`)}</tr></thead>
      <tbody>${rows.map(row)}</tbody>
    </table></div>`;
}

export function Pager({ list: { key, page, pages, total } }) {
  if (pages === 1) return null;
  const go = (to) => setQuery({ [key]: to });
  return html`
    <footer>
      <span>${integer(total)} in all</span>
      <div class="tools">
        <label>Page <${Input} class="page" inputmode="numeric" value=${String(page)} onValue=${go} /> of ${integer(pages)}</label>
        <button disabled=${page === 1} onClick=${() => go(page - 1)}>Previous</button>
        <button disabled=${page === pages} onClick=${() => go(page + 1)}>Next</button>
      </div>
    </footer>`;
}

/** Shows one page of a list from the server, or the children if the list is empty. */
export const List = ({ list, children, ...rest }) =>
  list.total === 0 ? children : html`<${Table} rows=${list.rows} ...${rest} /><${Pager} list=${list} />`;

/** Reports its value when the user stops typing. A refresh never overwrites what they type. */
export function Input({ value = "", onValue, ...rest }) {
  const input = useRef();
  const timer = useRef();
  useLayoutEffect(() => {
    if (document.activeElement !== input.current) input.current.value = value;
  }, [value]);
  useEffect(() => () => clearTimeout(timer.current), []);
  const onInput = ({ target }) => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => onValue(target.value), 250);
  };
  return html`<input ref=${input} spellcheck=${false} autocomplete="off" onInput=${onInput} ...${rest} />`;
}

export const Search = ({ query, name = "filter", label }) => html`
  <div class="search">
    <${Icon} name="search" />
    <${Input} type="search" data-key="/" placeholder=${label} aria-label=${label} maxlength="500" value=${query[name]}
      onValue=${(text) => setQuery({ [name]: text, page: "" })} />
  </div>`;

export const Toggle = ({ query, name, children }) => html`
  <button aria-pressed=${!!query[name]} onClick=${() => setQuery({ [name]: query[name] ? "" : "1", page: "" })}>${children}</button>`;

export const Choice = ({ label, options, value, onChange }) => html`
  <div class="choice" role="group" aria-label=${label}>
    ${options.map((option) => html`<button aria-pressed=${option === value} onClick=${() => onChange(option)}>${option}</button>`)}
  </div>`;

export function Dialog({ title, onClose, children }) {
  const dialog = useRef();
  useLayoutEffect(() => dialog.current.showModal(), []);
  return html`<dialog ref=${dialog} aria-label=${title} onClose=${onClose}><h2>${title}</h2>${children}</dialog>`;
}

export const closeDialog = (event) => event.target.closest("dialog").close();
