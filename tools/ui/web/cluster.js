// The cluster page, and the list of topics.
import { html, link, write } from "./core.js";
import { RateAndLag, Trend } from "./charts.js";
import { compact, count, diskSize, integer, UNKNOWN, visible } from "./format.js";
import { Nodes, Timeline } from "./nodes.js";
import { Banner, Card, Empty, Heading, Health, List, Loading, Name, Search, Toggle } from "./parts.js";
import { Action } from "./writes.js";

const CreateTopic = () => html`
  <${Action} label="Create topic" verb="Create" icon="plus" subject=${({ topic }) => `The topic ${topic}`} done="created"
    run=${(fields) => write("create-topic", fields).then(() => `Created ${fields.topic}`)}>
    <label>Name<input name="topic" required /></label>
    <label>Partitions<input name="partitions" type="number" min="1" placeholder="The broker's default" /></label>
    <label>Replicas<input name="replicas" type="number" min="1" placeholder="The broker's default" /></label>
  <//>`;

function Topics({ data, query, target, title }) {
  const columns = [
    [
      "Name",
      (topic) => html`<a class="open" href=${link(target, { topic: topic.name })}><${Name} of=${topic.name} /></a>`,
      "wide",
    ],
    ["Health", (topic) => html`<${Health} of=${topic.health} />`],
    ...(data.hasRegistry ? [["Schema", (topic) => topic.schema || UNKNOWN, "minor"]] : []),
    ["Partitions", (topic) => integer(topic.partitionCount), "number minor"],
    ["Replicas", (topic) => topic.replicaCount, "number minor"],
    ["Records", (topic) => integer(topic.records), "number"],
    ["Size", diskSize, "number"],
    [
      "Records/s",
      (topic) => html`<${Trend} points=${topic.trend} /><span class="figure">${compact(topic.rate)}</span>`,
      "number",
    ],
  ];
  const tools = html`
    <${Search} query=${query} label="Filter topics" />
    <${Toggle} query=${query} name="unhealthy">Only unhealthy<//>
    <${Toggle} query=${query} name="internal">Show internal<//>`;
  return html`
    <${Card} title=${title} tools=${tools}>
      <${List} list=${data.content.topics} columns=${columns} keyOf=${(topic) => topic.name}>
        ${
          query.filter || query.unhealthy
            ? html`<${Empty} icon="search" title="No topic matches">Change the filters to see more.<//>`
            : html`<${Empty} icon="topic" title="No topics yet">Topics that this login may describe appear here.<//>`
        }
      <//>
    <//>`;
}

/** Stands in for the topic page and the records page until the user has chosen a topic that exists. */
export function TopicChooser({ data, query, target, title, hint }) {
  if (query.topic && data.isPending) return html`<${Loading}>Looking for the topic…<//>`;
  return html`
    <${Heading} title=${title} facts=${[hint]}>${data.allowsWrites && html`<${CreateTopic} />`}<//>
    ${query.topic && html`<${Banner}>The topic ${visible(query.topic)} does not exist, or this login may not describe it.<//>`}
    <${Topics} data=${data} query=${query} target=${target} title=${count(data.content.topics.total, "topic")} />`;
}

const Stat = ({ label, value, note, tone = "", href }) => html`
  <${href ? "a" : "div"} class="card stat" href=${href}><h2>${label}</h2><strong>${value}</strong><small class=${tone}>${note}</small><//>`;

function Stats({ data }) {
  const { topicCount, partitionsByHealth: health, groupCount, stuckGroupCount: stuck } = data.content;
  const brokers = data.nodes.filter((node) => node.isBroker);
  const up = brokers.filter((node) => node.state === "up").length;
  const partitions = Object.values(health).reduce((sum, part) => sum + part, 0);
  const unhealthy = partitions - (health.healthy ?? 0);
  const [worst, tone, words] =
    [
      [health.offline, "bad", "without a leader"],
      [health["leader-unreachable"], "bad", "with an unreachable leader"],
      [health["under-min-isr"], "bad", "below min. ISR"],
      [unhealthy, "warn", "under-replicated"],
    ].find(([number]) => number) ?? [];
  return html`
    <div class="stats">
      <${Stat} label="Brokers up" value="${up} of ${brokers.length}"
        note=${data.controller == null ? "No known controller" : `Node ${data.controller} is the controller`} />
      <${Stat} label="Topics" value=${integer(topicCount)} note="Without internal topics" href=${link("topic")} />
      <${Stat} label="Unhealthy partitions" value="${integer(unhealthy)} of ${integer(partitions)}" tone=${tone}
        note=${worst ? `${integer(worst)} ${words}` : "All replicas are in sync"} href=${link("topic", { unhealthy: 1 })} />
      <${Stat} label="Groups" value=${data.hasGroups && !data.lacksGroups ? integer(groupCount) : UNKNOWN} tone=${stuck ? "warn" : ""}
        note=${data.lacksGroups ? "Some could not be listed" : data.hasGroups ? `${stuck ? integer(stuck) : "None"} with a warning` : "Loading…"} href=${link("groups")} />
    </div>`;
}

export const ClusterPage = ({ data, query }) => html`
  <${Heading} title="Cluster" facts=${[data.bootstrap.replaceAll(",", ", "), data.clusterId && `id ${visible(data.clusterId)}`]}>
    ${data.allowsWrites && html`<${CreateTopic} />`}
  <//>
  <div class="columns">
    <div class="stack">
      <${Stats} data=${data} />
      <${Nodes} data=${data} />
      <div class="charts"><${RateAndLag} data=${data} /></div>
      <${Topics} data=${data} query=${query} target="topic" title="Topics" />
    </div>
    <${Timeline} events=${data.events} />
  </div>`;
