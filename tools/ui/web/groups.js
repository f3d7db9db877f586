// The groups page: who reads, how far behind they are, and why.
import { html, link, write } from "./core.js";
import { RateAndLag, Trend } from "./charts.js";
import { count, integer, sentence, UNKNOWN, visible } from "./format.js";
import { Badge, Banner, Card, Empty, Heading, List, Loading, Name, Search } from "./parts.js";
import { Action } from "./writes.js";

const State = ({ of }) =>
  html`<${Badge} tone=${of === "Stable" ? "good" : of === "Empty" ? "" : "warn"}>${visible(of) || "Unknown"}<//>`;
const nameOf = (group) => visible(group.id) || '""';
const isShare = (group) => group.type === "Share";
const offsetName = (group) => (isShare(group) ? "start offset" : "committed offset");

export function GroupList({ data, list, hasTrends, children }) {
  if (!data.hasGroups && !data.error) return html`<${Loading}>Reading the groups…<//>`;
  if (!data.hasGroups || (data.lacksGroups && list.total === 0))
    return html`<${Empty} icon="warning" title="The groups could not be listed" />`;
  const name = (group) => html`
    <a class="open" href=${link("groups", { group: group.id })}><${Name} of=${nameOf(group)} /></a>
    ${group.findings.slice(0, 2).map((text) => html`<small class="warn">${sentence(text)}</small>`)}`;
  const lag = (group) =>
    html`${hasTrends && html`<${Trend} points=${group.trend} color=${1} />`}<span class="figure">${integer(group.lag)}</span>`;
  const columns = [
    ["Name", name, "wide"],
    ["State", (group) => html`<${State} of=${group.state} />`],
    ["Protocol", (group) => visible(group.type) || UNKNOWN, "minor"],
    ["Members", (group) => integer(group.memberCount), "number"],
    ["Lag", lag, "number"],
  ];
  return html`<${List} list=${list} columns=${columns} keyOf=${(group) => group.id}>${children}<//>`;
}

function GroupActions({ group }) {
  const subject = () => `The group ${nameOf(group)}`;
  const reset = ({ to }) =>
    write("reset-group", { group: group.id, type: group.type, to }).then(() => `Reset the offsets of ${nameOf(group)}`);
  const remove = () => write("delete-group", { group: group.id }).then(() => `Deleted ${nameOf(group)}`);
  return html`
    <${Action} label="Reset offsets" verb="Reset" isDangerous subject=${subject} done="reset" run=${reset}>
      <p>This moves <b>${nameOf(group)}</b> in all partitions of its topics, also in those without a ${offsetName(group)}. The group must have no members.</p>
      <label>Move to<select name="to">
        <option value="earliest">The start: read everything again</option>
        <option value="latest">The end: skip all unread records</option>
      </select></label>
    <//>
    <${Action} label="Delete group" verb="Delete" isDangerous subject=${subject} done="deleted" run=${remove} next=${link("groups")}>
      <p>This deletes <b>${nameOf(group)}</b> and its ${offsetName(group)}s. The group must have no members.</p>
    <//>`;
}

const unread = ({ topic, partition, committed: offset }) =>
  offset == null
    ? UNKNOWN
    : html`<a class="open" title="Show the records from here" href=${link("records", { topic, partition, offset, start: "offset" })}>${integer(offset)}</a>`;

const owners = ({ members, memberCount }) => html`
  ${members.map((member) => html`<${Name} of=${member} />`)}
  ${memberCount === 0 && html`<em>unassigned</em>`}
  ${memberCount > members.length && html`<small>and ${integer(memberCount - members.length)} more</small>`}`;

const partitionColumns = (group) => [
  ["Topic", ({ topic }) => html`<a href=${link("topic", { topic })}><${Name} of=${topic} /></a>`],
  ["Partition", (row) => row.partition, "number"],
  [isShare(group) ? "Shared by" : "Member", owners, "wide minor"],
  ["Lag", (row) => integer(row.lag), "number"],
  [isShare(group) ? "Start offset" : "Committed", unread, "number"],
  ["High watermark", (row) => integer(row.highWatermark), "number minor"],
];
const memberColumns = (group) => [
  ["Client", (member) => html`<${Name} of=${member.clientId} />`],
  ["Member id", (member) => html`<code><${Name} of=${member.id} /></code>`, "wide"],
  ...(isShare(group) ? [] : [["Instance id", (member) => html`<${Name} of=${member.instanceId ?? UNKNOWN} />`]]),
  ["Host", (member) => html`<${Name} of=${member.host.replace(/^\//, "")} />`],
  ["Partitions", (member) => integer(member.partitionCount), "number"],
];

function Group({ data }) {
  const { group, partitions, members } = data.content;
  const facts = [
    group.memberCount != null && count(group.memberCount, "member"),
    group.lag && `${count(group.lag, "record")} behind`,
    isShare(group) ? "share group" : group.type && `${visible(group.type).toLowerCase()} protocol`,
    group.coordinator != null && `coordinated by node ${group.coordinator}`,
  ];
  const blank = (icon, title) => html`<${Empty} icon=${icon} title=${group.state ? title : "Unknown"} />`;
  return html`
    <${Heading} parent=${["Groups", link("groups")]} title=${nameOf(group)} badge=${html`<${State} of=${group.state} />`} facts=${facts}>
      ${data.allowsWrites && html`<${GroupActions} group=${group} />`}
    <//>
    ${group.findings.map((text) => html`<${Banner}>${sentence(text)}<//>`)}
    <div class="charts"><${RateAndLag} data=${data} rate=${isShare(group) ? "Finished" : "Committed"} /></div>
    <${Card} title="Partitions">
      <${List} list=${partitions} columns=${partitionColumns(group)} keyOf=${(row) => `${row.topic}/${row.partition}`}>
        ${blank("topic", "No commits or assignments")}
      <//>
    <//>
    <${Card} title="Members">
      <${List} list=${members} columns=${memberColumns(group)} keyOf=${(member) => member.id}>${blank("groups", "No members")}<//>
    <//>`;
}

export function GroupsPage({ data, query }) {
  if (data.content.group) return html`<${Group} data=${data} />`;
  const { groups } = data.content;
  return html`
    <${Heading} title="Groups" facts=${["Lag counts the records that a consumer group has not committed, or a share group has not finished."]} />
    ${query.group != null && data.hasGroups && html`<${Banner}>The group ${visible(query.group)} was not found, or this login may not describe it.<//>`}
    <${Card} title=${data.hasGroups && !data.lacksGroups ? count(groups.total, "group") : "Groups"} tools=${html`<${Search} query=${query} label="Filter groups" />`}>
      <${GroupList} data=${data} list=${groups} hasTrends>
        ${
          query.filter
            ? html`<${Empty} icon="search" title="No group matches">Change the filter to see more.<//>`
            : html`<${Empty} icon="groups" title="No groups yet">A group appears when a consumer subscribes or commits.<//>`
        }
      <//>
    <//>`;
}
