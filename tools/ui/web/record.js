// One record: its fields as text, JSON or hex.
import { copy, html, request, useEffect, useMemo, useState } from "./core.js";
import { bytesOf, count, hex, hexDump, integer, jsonTokens, sentence, timestamp, utf8, visible } from "./format.js";
import { Banner, Card, IconButton } from "./parts.js";

export const FORMATS = ["Auto", "Text", "JSON", "Hex"];
const SCHEMA_TYPES = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };
const LINE_BYTES = 300;
const SHOWN_BYTES = 256 * 1024;
const MAX_COLOURED_TOKENS = 5000;

/** Returns the first `limit` bytes, and their text unless they should appear as hex. Text and Hex ignore a schema. */
function decode(stored, format, limit) {
  const field = (format !== "Hex" && format !== "Text" && stored.decoded) || stored;
  const bytes = bytesOf({ base64: field.base64.slice(0, 4 * Math.ceil(limit / 3)) }).subarray(0, limit);
  const isCut = bytes.length < field.size;
  const text = utf8(bytes, isCut);
  if (format === "Text") return { bytes, isCut, text: text ?? new TextDecoder().decode(bytes) };
  return { bytes, isCut, text: format === "Hex" || /[\0-\x08]/.test(text) ? null : text };
}

const absent = (field) => !field?.size && !field?.schema && html`<em>${field ? "empty" : "null"}</em>`;

const schemaName = ({ type, id, message }) => `${SCHEMA_TYPES[type]} · id ${id}${message ? ` · ${message}` : ""}`;

export function SchemaTag({ field }) {
  if (field?.problem) return html`<span class="badge warn" title=${sentence(field.problem)}>Not decoded</span>`;
  if (field?.warning) return html`<span class="badge warn" title=${sentence(field.warning)}>Ambiguous</span>`;
  const schema = field?.schema;
  const short = schema && { ...schema, id: schema.id.replace(/-.*/, "…"), message: schema.message?.split(".").pop() };
  return short && html`<span class="tag">${schemaName(short)}</span>`;
}

export function Inline({ field, format, limit = LINE_BYTES }) {
  if (absent(field)) return absent(field);
  const { bytes, text, isCut } = decode(field, format, limit);
  return html`<code class=${text == null ? "hex" : ""}>${text == null ? hex(bytes) : visible(text)}${isCut && "…"}</code>`;
}

function download(field, name) {
  const href = URL.createObjectURL(new Blob([bytesOf(field)], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  URL.revokeObjectURL(href);
}

function coloured(tokens) {
  if (tokens.length > MAX_COLOURED_TOKENS) return tokens.map(([, text]) => text).join("");
  return tokens.map(([kind, text]) => (kind ? html`<span class=${kind}>${text}</span>` : text));
}

/** Fetches the schema's text when the user opens it. */
export function SchemaView({ schema }) {
  const [{ text, error }, setState] = useState({});
  const load = ({ target }) =>
    target.open && request("schema", { id: schema.id }).then(setState, (error) => setState({ error }));
  const shown = useMemo(() => text && coloured(jsonTokens(text) ?? [["", visible(text)]]), [text]);
  return html`
    <details onToggle=${load}>
      <summary>${schemaName(schema)}</summary>
      ${error ? html`<${Banner}>${sentence(error.message)}<//>` : html`<pre tabindex="0">${shown ?? "Loading…"}</pre>`}
    </details>`;
}

function Block({ title, field, format, file }) {
  if (absent(field)) return html`<div class="field"><h3>${title}</h3>${absent(field)}</div>`;
  const { bytes, text, isCut } = decode(field, format, SHOWN_BYTES);
  const tokens = text != null && !isCut && format !== "Text" && jsonTokens(text);
  const facts = [
    count(field.size, "byte"),
    isCut && `showing the first ${integer(bytes.length)}${field.decoded && text ? " of the text" : ""}`,
    format === "JSON" && !tokens && !isCut && "not JSON",
    // A plain long can look like a schema's id and a short value.
    (text == null || field.decoded) && field.size === 8 && `as int64: ${new DataView(bytesOf(field).buffer).getBigInt64(0)}`,
  ];
  const name = title.toLowerCase();
  return html`
    <div class="field" role="group" aria-label=${title}>
      <h3>
        ${title}<small>${facts.filter(Boolean).join(" · ")}</small>
        ${!isCut && html`<${IconButton} name="copy" label="Copy the ${name}" onClick=${() => copy(text ?? hex(bytes))} />`}
        ${file && html`<${IconButton} name="download" label="Download the ${name}" onClick=${() => download(field, `${file}-${name}.bin`)} />`}
      </h3>
      <pre class=${text == null ? "dump" : ""}>${text == null ? hexDump(bytes) : tokens ? coloured(tokens) : visible(text)}</pre>
      ${field.problem && html`<${Banner} title="Not decoded.">${sentence(field.problem)}<//>`}
      ${field.warning && html`<${Banner} title="Ambiguous.">${sentence(field.warning)}<//>`}
      ${field.schema && html`<${SchemaView} schema=${field.schema} />`}
    </div>`;
}

/** A list has only the start of large fields. */
async function fetchWhole(topic, { partition, offset }) {
  const where = { topic, partition: String(partition), from: `${partition}:${offset}` };
  const page = await request("search", { ...where, isBackward: false, isReadCommitted: false, isWhole: true });
  if (page.records[0]?.offset !== offset) throw new Error(page.notes[0] ?? "It is no longer in the log.");
  return page.records[0];
}

function Fields({ record, format, file }) {
  const header = ({ key, value }) => html`
    <dt><${Inline} field=${key} format="Text" /></dt>
    <dd><${Inline} field=${value} format=${format} limit=${SHOWN_BYTES} /></dd>`;
  const shown = record.headers.length;
  return html`
    <div class="field"><h3>Timestamp<small>${record.timestamp}</small></h3>${timestamp(record.timestamp)}</div>
    <${Block} title="Key" field=${record.key} format=${format} file=${file} />
    <${Block} title="Value" field=${record.value} format=${format} file=${file} />
    <div class="field" role="group" aria-label="Headers">
      <h3>Headers<small>${shown < record.headerCount && `the first ${integer(shown)} of ${integer(record.headerCount)}`}</small></h3>
      ${shown === 0 ? html`<em>none</em>` : html`<dl>${record.headers.map(header)}</dl>`}
    </div>`;
}

export function RecordPanel({ topic, record, format, onClose }) {
  const [whole, setWhole] = useState(record.isCut ? null : record);
  const [error, setError] = useState(null);
  useEffect(() => void (whole || fetchWhole(topic, record).then(setWhole, setError)), []);
  const file = whole && `${topic}-${record.partition}-${record.offset}`;
  const fields = useMemo(
    () => html`<${Fields} record=${whole ?? record} format=${format} file=${file} />`,
    [whole, format],
  );
  return html`
    <${Card} kind="panel" title="Partition ${record.partition}, offset ${record.offset}"
      tools=${html`<${IconButton} name="close" label="Close the record" data-key="Escape" onClick=${onClose} />`}>
      ${error && html`<${Banner} title="Cannot read the whole record.">${sentence(error.message)}<//>`}
      ${fields}
    <//>`;
}
