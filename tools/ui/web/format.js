// Turns numbers, times and bytes into text. Offsets arrive as strings, and never pass through a Number.

export const UNKNOWN = "–";
const grouped = new Intl.NumberFormat("en");
const short = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });
const pad = (number, width = 2, radix = 10) => number.toString(radix).padStart(width, "0");

export const integer = (value) => (value == null ? UNKNOWN : grouped.format(BigInt(value)));
export const compact = (value) => (value == null ? UNKNOWN : short.format(value >= 10 ? Math.round(value) : value));
export const count = (value, noun) => `${integer(value)} ${noun}${String(value) === "1" ? "" : "s"}`;
export const sentence = (text) =>
  visible(text.replace(/^[a-z](?=[a-z]* )/, (c) => c.toUpperCase())).replace(/[^.?]$/, "$&.");
export const clock = (ms) => new Date(ms).toTimeString().slice(0, 8);

const TIME_UNITS = Object.entries({ day: 86400000, h: 3600000, min: 60000, s: 1000, ms: 1 });
const SIZE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

/** Returns the largest unit and the next one, as in "1 h 30 min". */
function span(ms) {
  const first = TIME_UNITS.findIndex(([, size]) => ms >= size);
  if (first < 0) return "0 s";
  const parts = TIME_UNITS.slice(first, first + 2).map(([unit, size]) => {
    const number = Math.floor(ms / size);
    ms %= size;
    return number > 0 && (unit === "day" ? count(number, unit) : `${number} ${unit}`);
  });
  return parts.filter(Boolean).join(" ");
}

export const duration = (ms) => span(1000 * Math.round(ms / 1000));

function byteSize(bytes) {
  let unit = 0;
  for (; bytes >= 1024; unit++) bytes /= 1024;
  return `${Number(bytes.toFixed(bytes < 10 ? 1 : 0))} ${SIZE_UNITS[unit]}`;
}

export const diskSize = ({ size, isSizePartial }) =>
  size == null ? UNKNOWN : byteSize(size) + (isSizePartial ? "+" : "");

/** Returns a topic's setting in words if it is a duration or a size, and otherwise null. */
export function settingText(name, value) {
  if (!/\.(ms|bytes)$/.test(name)) return null;
  if (value === "9223372036854775807" || (value === "-1" && name.includes("retention"))) return "unlimited";
  if (!/^\d{1,19}$/.test(value)) return null;
  return name.endsWith(".ms") ? span(Number(value)) : byteSize(Number(value));
}

/** Shows a record's timestamp in local time. One that is not a date stays a number. */
export function timestamp(ms) {
  const date = new Date(Number(ms));
  if (ms === "-1") return "none";
  if (isNaN(date)) return ms;
  const day = `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())}`;
  return `${day} ${clock(date)}.${pad(date.getMilliseconds(), 3)}`;
}

/** Escapes the characters that are invisible or that reorder text, except for tabs and line breaks. */
export const visible = (text) =>
  text.replace(/(?![\t\n])[\p{Cc}\p{Bidi_Control}\u200b\ufeff]/gu, (c) => `\\u${pad(c.charCodeAt(0), 4, 16)}`);

export function bytesOf(field) {
  const text = atob(field.base64);
  return new Uint8Array(text.length).map((_, i) => text.charCodeAt(i));
}

/** Returns null unless the bytes are UTF-8. If they are cut, they may end within a character. */
export function utf8(bytes, isCut) {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes, { stream: isCut });
  } catch {
    return null;
  }
}

export const hex = (bytes) => Array.from(bytes, (byte) => pad(byte, 2, 16)).join(" ");

export function hexDump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.subarray(at, at + 16);
    lines.push(`${pad(at, 5, 16)}  ${hex(row).padEnd(47)}  ${String.fromCharCode(...row).replace(/[^ -~]/g, ".")}`);
  }
  return lines.join("\n");
}

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g;
const MAX_INDENT = 20;

/** Returns indented JSON as [kind, text] pairs, or null if the text is not JSON. Every token keeps its spelling. */
export function jsonTokens(text) {
  try {
    JSON.parse(text); // only validates: its result has rounded numbers
  } catch {
    return null;
  }
  let depth = 0;
  const newLine = (step) => "\n" + "  ".repeat(Math.min((depth += step), MAX_INDENT));
  return text.match(JSON_TOKEN).map((token, i, tokens) => {
    if (token === "{" || token === "[") return ["", token + newLine(1)];
    if (token === "}" || token === "]") return ["", newLine(-1) + token];
    if (token === ",") return ["", token + newLine(0)];
    if (token === ":") return ["", ": "];
    if (token[0] === '"') return [tokens[i + 1] === ":" ? "name" : "string", visible(token)];
    return ["literal", token.replace(/\s/g, "")];
  });
}
