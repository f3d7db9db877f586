// The topic page: where each replica stands.
import { html, link, request, useEffect, useRef, useState, write } from "./core.js";
import { Chart, RateAndLag, roundUp } from "./charts.js";
import { TopicChooser } from "./cluster.js";
import { count, diskSize, integer, sentence, settingText, UNKNOWN, visible } from "./format.js";
import { GroupList } from "./groups.js";
import { Nodes, Timeline } from "./nodes.js";
import { Card, Empty, Heading, Health, Icon, Name, Pager, Table, Toggle } from "./parts.js";
import { SchemaView } from "./record.js";
import { Action } from "./writes.js";

const SHORTEST_AXIS = 1000;
const big = (text) => (text == null ? null : BigInt(text));
const most = (a, b) => (a > b ? a : b);

/** Shows only the end of the log, because a lag would be invisible beside millions of records. */
function axisOf(start, offsets) {
  const end = offsets.reduce(most, 0n);
  const widestGap = offsets.map((offset) => end - offset).reduce(most, 0n);
  const from = most(start ?? 0n, end - BigInt(roundUp(Math.max(SHORTEST_AXIS, 1.2 * Number(widestGap)))));
  return {
    from,
    percent: (offset) => `${end > from ? Math.max(0, (100 * Number(offset - from)) / Number(end - from)) : 0}%`,
  };
}

function Replica({ replica, end, isLeader, watermark, axis, isPending }) {
  const isSilent = replica.logEndOffset == null;
  const [kind, role] = isLeader
    ? ["leader", "Leader"]
    : replica.isInSync
      ? ["synced", "In sync"]
      : ["lagging", "Out of sync"];
  const gap = isSilent || watermark == null ? 0n : end - watermark;
  const distance = gap < 0n ? `${integer(-gap)} behind` : gap > 0n ? `${integer(gap)} ahead` : "";
  const silence = isPending ? "loading…" : end == null ? "no response" : "last seen";
  return html`
    <div class="replica ${kind} ${isSilent ? "silent" : ""}" role="group" aria-label="Replica on node ${replica.node}">
      <span>Node ${replica.node}</span>
      <span class="role">${isLeader && html`<${Icon} name="leader" />`}${role}</span>
      <div class="track">
        ${end != null && html`<i class="bar" style=${{ width: axis.percent(end) }} />`}
        ${watermark != null && html`<i class="watermark" style=${{ left: axis.percent(watermark) }} />`}
      </div>
      <span class="number" title="Log end offset">${integer(end)}</span>
      <small class="gap">${isSilent ? silence : distance}</small>
    </div>`;
}

function Partition({ partition, isPending }) {
  const lastSeen = useRef({}).current;
  const ends = partition.replicas.map(
    ({ node, logEndOffset }) => (lastSeen[node] = big(logEndOffset) ?? lastSeen[node]),
  );
  const watermark = big(partition.highWatermark);
  const stable = big(partition.lastStableOffset);
  const axis = axisOf(
    big(partition.logStartOffset),
    [watermark, ...ends].filter((offset) => offset != null),
  );
  return html`
    <div class="partition" role="group" aria-label="Partition ${partition.partition}">
      <div>
        <h3>Partition ${partition.partition}</h3>
        <${Health} of=${partition.health} />
        <small>Leader epoch ${partition.leaderEpoch ?? UNKNOWN}<br />First offset ${integer(partition.logStartOffset)}</small>
      </div>
      <div class="replicas">
        ${partition.replicas.map(
          (replica, i) => html`
          <${Replica} key=${replica.node} replica=${replica} end=${ends[i]} isLeader=${replica.node === partition.leader}
            watermark=${watermark} axis=${axis} isPending=${isPending} />`,
        )}
        <small class="axis">
          <span>${integer(axis.from)}</span>
          ${stable != null && stable < watermark && html`<span class="warn">open transaction at ${integer(stable)}</span>`}
          <span>high watermark ${integer(watermark)}</span>
        </small>
      </div>
    </div>`;
}

function Replicas({ data, query }) {
  const { topic, partitions } = data.content;
  const tools = html`
    <small class="legend"><i class="bar" />Log end offset<i class="watermark" />High watermark</small>
    <${Toggle} query=${query} name="unhealthy">Only unhealthy<//>`;
  return html`
    <${Card} title="Replicas" kind="first" tools=${tools}>
      ${partitions.total === 0 && html`<${Empty} icon="check" title="All partitions are healthy" />`}
      ${partitions.rows.map((row) => html`<${Partition} key="${topic.id}/${row.partition}" partition=${row} isPending=${data.isPending} />`)}
      <${Pager} list=${partitions} />
    <//>`;
}

const MAIN_SETTINGS = ["cleanup.policy", "min.insync.replicas", "retention.bytes", "retention.ms"];

function settingValue({ name, value }) {
  const text = settingText(name, value);
  return text
    ? html`<span title=${value}>${text}</span><code class="stored minor">${value}</code>`
    : html`<code><${Name} of=${value ?? UNKNOWN} /></code>`;
}

function Schemas({ topic }) {
  const [{ key, value, error }, setSchemas] = useState({});
  useEffect(
    () => void request("latest-schemas", { topic: topic.name }).then(setSchemas, (error) => setSchemas({ error })),
    [topic.schema],
  );
  const field = (title, schema) =>
    schema &&
    html`
    <div class="field">
      <h3>${title}<small>version ${schema.version}</small></h3>
      <${SchemaView} key=${schema.id} schema=${schema} />
    </div>`;
  return html`
    <${Card} title="Schema">
      ${field("Key", key)}${field("Value", value)}${error && html`<p class="field">${sentence(error.message)}</p>`}
    <//>`;
}

function Settings({ settings, query }) {
  const rows = settings.filter(({ name, isOwn }) => query.all || isOwn || MAIN_SETTINGS.includes(name));
  const columns = [
    ["Name", ({ name }) => html`<${Name} of=${name} />`],
    ["Value", settingValue, "wide"],
    ["Set by", ({ isOwn }) => (isOwn ? "Topic" : "Broker")],
  ];
  return html`
    <${Card} title="Settings" tools=${html`<${Toggle} query=${query} name="all">All settings<//>`}>
      <${Table} columns=${columns} rows=${rows.sort((a, b) => a.name.localeCompare(b.name))} keyOf=${({ name }) => name} />
    <//>`;
}

function DeleteTopic({ topic }) {
  const run = async ({ name }) => {
    if (name !== topic.name) throw new Error("The name does not match.");
    await write("delete-topic", { topic: name, id: topic.id });
    return `Deleted ${name}`;
  };
  return html`
    <${Action} key=${topic.id} label="Delete topic" verb="Delete" isDangerous run=${run}
      subject=${() => `The topic ${topic.name}`} done="deleted" next=${link("topic")}>
      <p>This deletes <b>${visible(topic.name)}</b> and all of its records. You cannot undo it.</p>
      <label>Type the name to confirm<input name="name" required /></label>
    <//>`;
}

export function TopicPage({ data, query }) {
  const { topic, groups, settings, replicaLags } = data.content;
  if (!topic)
    return html`<${TopicChooser} data=${data} query=${query} target="topic" title="Topics" hint="Choose a topic to see its replicas." />`;
  const facts = [
    count(topic.partitionCount, "partition"),
    count(topic.replicaCount, "replica"),
    topic.records && count(topic.records, "record"),
    topic.size != null && `${diskSize(topic)} on disk`,
    topic.schema,
    topic.id && `id ${topic.id}`,
  ];
  const lines = replicaLags.map(({ node, points }, color) => ({ name: `Node ${node}`, points, color }));
  return html`
    <${Heading} parent=${["Topics", link("topic")]} title=${visible(topic.name)} badge=${html`<${Health} of=${topic.health} />`} facts=${facts}>
      ${data.allowsWrites && !topic.isInternal && html`<${DeleteTopic} topic=${topic} />`}
      <a class="button primary" href=${link("records", { topic: topic.name })}><${Icon} name="records" />View records</a>
    <//>
    <div class="columns">
      <div class="stack">
        ${data.ownNodes && html`<${Nodes} data=${data} />`}
        <div class="charts">
          <${RateAndLag} data=${data} />
          <${Chart} title="Replica lag" unit="records" data=${data} lines=${lines} />
        </div>
        <${Replicas} data=${data} query=${query} />
        <${Card} title="Groups">
          <${GroupList} data=${data} list=${groups}><${Empty} icon="groups" title="No group reads this topic" /><//>
        <//>
        ${topic.schema && html`<${Schemas} topic=${topic} />`}
        ${settings.length > 0 && html`<${Settings} settings=${settings} query=${query} />`}
      </div>
      <${Timeline} events=${data.events} />
    </div>`;
}
