// The records page: browse, search and follow a topic.
import { html, link, notify, POLL_MS, request, setQuery, useEffect, useMemo, usePreference, useState, write } from "./core.js";
import { TopicChooser } from "./cluster.js";
import { clock, count, integer, sentence, timestamp, visible } from "./format.js";
import { Banner, Choice, Empty, Heading, Icon, Input, Loading, Search, Table, Toggle } from "./parts.js";
import { Reader } from "./reader.js";
import { FORMATS, Inline, RecordPanel, SchemaTag, SchemaView } from "./record.js";
import { Action } from "./writes.js";

const MODES = { "": "Contains", pattern: "Pattern (RE2)", key: "Key equals" };
const STARTS = { "": "Newest first", oldest: "Oldest first", time: "From a time", offset: "From an offset" };
const SCROLLED_PX = 200;
const keyOf = (record) => `${record.partition}:${record.offset}`;

function searchOf(query, topic) {
  const { text, mode, partition, start, offset, time } = query;
  const partitions = partition ? [partition] : [...Array(topic.partitionCount).keys()];
  return {
    topic: topic.name,
    partition,
    [mode === "key" ? "key" : "text"]: text,
    isPattern: mode === "pattern",
    isBackward: !start,
    isReadCommitted: !query.uncommitted,
    from: start === "offset" && offset ? partitions.map((id) => `${id}:${offset.replaceAll(",", "")}`).join(",") : "",
    since: start === "time" && time ? String(Math.max(0, new Date(time))) : null,
  };
}

const Select = ({ label, options, value = "", onValue }) => html`
  <select aria-label=${label} value=${value} onChange=${(event) => onValue(event.target.value)}>
    ${Object.entries(options).map(([key, text]) => html`<option value=${key}>${text}</option>`)}
  </select>`;

function Filters({ query }) {
  const bind = (name) => ({ value: query[name], onValue: (value) => setQuery({ [name]: value }) });
  return html`
    <div class="tools filters">
      <${Search} query=${query} name="text" label=${query.mode === "key" ? "Search for a key" : "Search keys, values and headers"} />
      <${Select} label="Kind of search" options=${MODES} ...${bind("mode")} />
      <${Input} class="short" aria-label="Partition" placeholder="All partitions" inputmode="numeric" ...${bind("partition")} />
      <${Select} label="Start" options=${STARTS} value=${query.start} onValue=${(start) => setQuery({ start, follow: "" })} />
      ${query.start === "time" && html`<${Input} aria-label="Time" type="datetime-local" step="1" ...${bind("time")} />`}
      ${query.start === "offset" && html`<${Input} class="short" aria-label="Offset" placeholder="Offset" ...${bind("offset")} />`}
      <${Toggle} query=${query} name="uncommitted">Include uncommitted<//>
    </div>`;
}

/** Offers the latest schema of a subject. `role` is "key" or "value". */
const Encoding = ({ role, schema }) =>
  schema &&
  html`
  <div class="encoding">
    <label class="check">
      <input name="${role}Schema" type="checkbox" value=${schema.id} defaultChecked />Encode JSON with ${schema.subject}, version ${schema.version}
    </label>
    <${SchemaView} schema=${schema} />
    ${schema.type === "PROTOBUF" && html`<input name="${role}Message" aria-label="Message of the ${role}" placeholder="Message name (default: the first)" />`}
  </div>`;

/** Until the schemas are known, the form cannot be sent without the user's consent to plain text. */
function KeyAndValue({ topic, hasRegistry }) {
  const [schemas, setSchemas] = useState(hasRegistry ? null : {});
  // A registry may be unavailable while its cluster fails over, so each failure leads to another attempt.
  useEffect(() => {
    if (schemas && !schemas.error) return;
    const lookUp = () => request("latest-schemas", { topic }).then(setSchemas, (error) => setSchemas({ error }));
    const timer = setTimeout(lookUp, schemas ? POLL_MS : 0);
    return () => clearTimeout(timer);
  }, [schemas]);
  return html`
    <label>Key<input name="key" placeholder="null" /></label>
    <${Encoding} role="key" schema=${schemas?.key} />
    <label>Value<textarea name="value" rows="5" /></label>
    <${Encoding} role="value" schema=${schemas?.value} />
    ${schemas?.error && html`<${Banner} title="Cannot look up the topic's schemas.">${sentence(schemas.error.message)} This form keeps trying.<//>`}
    ${(!schemas || schemas.error) && html`<label class="check"><input type="checkbox" required />Send without a schema${!schemas && " (still looking for one)"}</label>`}`;
}

function SendRecord({ topic, hasRegistry, onSent }) {
  const run = async ({ key, value, isNull, headers, partition, ...encoding }) => {
    const pairs = headers
      .split("\n")
      .filter(Boolean)
      .map((line) => line.match(/^([^=]*)=(.*)$/s)?.slice(1));
    if (pairs.includes(undefined)) throw new Error("Write each header as name=value.");
    if (isNull && value) throw new Error("A tombstone cannot have a value.");
    const sent = await write("send", {
      topic,
      partition,
      key: key || null,
      value: isNull ? null : value,
      headers: pairs,
      ...encoding,
    });
    for (const warning of sent.warnings) notify(sentence(warning), { tone: "warn" });
    onSent();
    return `Stored in partition ${sent.partition} of ${topic}${sent.offset == null ? "" : ` at offset ${sent.offset}`}`;
  };
  return html`
    <${Action} label="Send a record" verb="Send" icon="plus" subject=${() => `The record for ${topic}`} done="stored" run=${run}>
      <${KeyAndValue} topic=${topic} hasRegistry=${hasRegistry} />
      <label class="check"><input name="isNull" type="checkbox" />Send a tombstone (null)</label>
      <label>Headers<textarea name="headers" rows="2" placeholder="name=value, one per line" /></label>
      <label>Partition<input name="partition" type="number" min="0" placeholder="Chosen by the key" /></label>
    <//>`;
}

function NoRecords({ reader, query }) {
  if (reader.isLoading) return html`<${Loading}>Reading…<//>`;
  if (reader.error) return html`<${Empty} icon="warning" title="The records could not be read" />`;
  if (!reader.isComplete)
    return html`<${Empty} icon="search" title="Nothing found so far">Some records have not been read yet.<//>`;
  if (reader.isFollowing) return html`<${Loading}>Waiting for new records…<//>`;
  if (query.text) return html`<${Empty} icon="search" title="No record matches">Searches are case-sensitive.<//>`;
  return html`<${Empty} icon="records" title="No records here">Press Follow to see them as they arrive.<//>`;
}

function Progress({ reader, query }) {
  const facts = [
    count(reader.records.length, "record"),
    query.text && `${integer(reader.scanned)} searched`,
    reader.isComplete && `reached the ${query.start ? "end" : "start"} of the log`,
  ];
  return html`<span class="progress">${facts.filter(Boolean).join(" · ")}</span>`;
}

function Rows({ records, format, selected, onSelect }) {
  // The table is one tab stop, so Tab leads on to the open record. Arrow keys move within it.
  const stop = records.includes(selected) ? selected : records[0];
  const offset = (record) => html`
    <button class="open" tabindex=${record === stop ? 0 : -1} onClick=${() => onSelect(record)}>${integer(record.offset)}</button>`;
  const hasSchemas = !selected && records.some(({ value }) => value?.schema || value?.problem);
  const columns = [
    ["Time", (record) => html`<code>${timestamp(record.timestamp)}</code>`, "time minor"],
    ["Partition", (record) => record.partition, "number minor"],
    ["Offset", offset, "number"],
    ["Key", (record) => html`<${Inline} field=${record.key} format=${format} />`, "narrow"],
    hasSchemas && ["Schema", (record) => html`<${SchemaTag} field=${record.value} />`, "schema minor"],
    ["Value", (record) => html`<${Inline} field=${record.value} format=${format} />`, "wide"],
  ].filter(Boolean);
  return useMemo(
    () => html`<${Table} columns=${columns} rows=${records} keyOf=${keyOf} selected=${selected && keyOf(selected)} />`,
    [records, format, selected],
  );
}

function Results({ reader, query }) {
  const [format, setFormat] = usePreference("format", FORMATS[0]);
  const [selected, select] = useState(null);
  reader.isHeld = () => !!selected || scrollY > SCROLLED_PX || document.activeElement.matches(".open");
  const resume = () => (select(null), document.activeElement.blur(), scrollTo(0, 0));
  const more = () => (reader.isLoading ? reader.stopLoading() : (setQuery({ follow: "" }), reader.loadMore()));
  const outage = reader.records.flatMap(({ key, value }) => [key, value]).find((field) => field?.isRegistryFailure);
  return html`
    ${outage && html`<${Banner} tone="bad" title="Cannot use the schema registry, so some records are not decoded.">${sentence(outage.problem)} Press Reload to try again.<//>`}
    ${reader.error && html`<${Banner} tone="bad">${sentence(reader.error)}<//>`}
    ${reader.isFollowing && reader.isHeld() && html`<button class="primary resume" onClick=${resume}>Paused while you read. Go to the newest</button>`}
    ${reader.skippedAt && html`<${Banner} title="Follow has skipped records, last at ${clock(reader.skippedAt)}.">They arrived too fast. "Load more" reads back from the newest without a gap.<//>`}
    ${reader.notes.map((note) => html`<${Banner}>${sentence(note)}<//>`)}
    <div class=${selected ? "columns detail" : ""}>
      <section class="card records" aria-label="Records" aria-busy=${reader.isLoading}>
        <header>
          <${Progress} reader=${reader} query=${query} />
          <${Choice} label="Format" options=${FORMATS} value=${format} onChange=${setFormat} />
        </header>
        ${
          reader.records.length === 0
            ? html`<${NoRecords} reader=${reader} query=${query} />`
            : html`<${Rows} records=${reader.records} format=${format} selected=${selected} onSelect=${select} />`
        }
        ${!reader.isComplete && html`<footer><button onClick=${more}>${reader.isLoading ? "Stop" : reader.error ? "Try again" : "Load more"}</button></footer>`}
      </section>
      ${selected && html`<${RecordPanel} key=${keyOf(selected)} topic=${query.topic} record=${selected} format=${format} onClose=${() => select(null)} />`}
    </div>`;
}

function Browser({ data, query, topic }) {
  const [, redraw] = useState();
  const [round, setRound] = useState(0);
  const reload = () => setRound((old) => old + 1);
  const search = searchOf(query, topic);
  const reader = useMemo(() => new Reader(search, () => redraw({})), [JSON.stringify(search), round]);
  useEffect(() => (reader.run(), () => reader.close()), [reader]);
  reader.isFollowing = !!query.follow && !query.start;
  const follow = () => setQuery({ follow: reader.isFollowing ? "" : "1", start: "" });
  return html`
    <${Heading} parent=${["Records", link("records")]} title=${visible(topic.name)}
      facts=${[count(topic.partitionCount, "partition"), `times in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`]}>
      <a class="button" href=${link("topic", { topic: topic.name })}><${Icon} name="topic" />View replicas</a>
      ${data.allowsWrites && !topic.isInternal && html`<${SendRecord} topic=${topic.name} hasRegistry=${data.hasRegistry} onSent=${reload} />`}
      <button data-key="r" onClick=${reload}>Reload</button>
      <button class="primary" data-key="f" onClick=${follow}>
        <${Icon} name=${reader.isFollowing ? "pause" : "play"} />${reader.isFollowing ? "Stop following" : "Follow"}
      </button>
    <//>
    <${Filters} query=${query} />
    <${Results} reader=${reader} query=${query} />`;
}

export function RecordsPage({ data, query }) {
  const { topic } = data.content;
  if (topic) return html`<${Browser} key=${topic.id} data=${data} query=${query} topic=${topic} />`;
  return html`<${TopicChooser} data=${data} query=${query} target="records" title="Records" hint="Choose a topic to read or search." />`;
}
