// The nodes with their fault buttons, and the timeline.
import { copy, html, notify, refresh, usePreference, useState, write } from "./core.js";
import { clock, count, integer, sentence, visible } from "./format.js";
import { Badge, Card, Choice, Empty, Icon, IconButton } from "./parts.js";

const camelCase = (verb) => verb.replace(/-(.)/g, (_, letter) => letter.toUpperCase());
/** Each spells a list of commands such as ["cut", 1, 2]. */
const LANGUAGES = {
  Python: (commands) =>
    commands.map(([verb, ...ids]) => `kafka.${verb.replace("-", "_")}(${ids.join(", ")})`).join("; "),
  "C++": (commands) =>
    commands
      .map(([verb, ...ids]) => `cluster.${verb === "start" ? "restart" : camelCase(verb)}(${ids.join(", ")});`)
      .join(" "),
  Scenario: (commands) => commands.map((words) => words.join(" ")).join("\n"),
};

/** In a cluster of three, the neighbours of an isolated node have a cut link too, but are not isolated. */
const isIsolated = (own, all) => all.length > 1 && own.cutFrom.length === all.length - 1;

/** Returns [label, icon, commands, isEnabled] for each button. */
function faultsOf(own, all) {
  const { id, state } = own;
  const links = (verb) => all.filter((other) => other !== own).map((other) => [verb, id, other.id]);
  return [
    state === "stopped" ? ["Start", "play", [["start", id]], true] : ["Kill", "power", [["kill", id]], true],
    state === "paused"
      ? ["Resume", "play", [["resume", id]], true]
      : ["Pause", "pause", [["pause", id]], state !== "stopped"],
    isIsolated(own, all) ? ["Heal", "check", links("heal-link"), true] : ["Cut", "cut", links("cut"), all.length > 1],
  ];
}

/** The process's state is known at once. The cluster's view follows later, or never if it is unreachable. */
function stateOf(node, own, data) {
  if (data.isDisconnected) return ["", "Unknown"];
  const local = { stopped: ["bad", "Stopped"], paused: ["warn", "Paused"], starting: ["warn", "Starting"] }[own?.state];
  const seen = { up: ["good", "Up"], unreachable: ["bad", "Unreachable"], down: ["bad", "Down"] }[node.state];
  if (local) return local;
  if (own && isIsolated(own, data.ownNodes)) return ["warn", "Cut off"];
  return (!data.isStale && seen) || ["", own ? "Running" : "Unknown"];
}

function FaultButton({ fault: [label, icon, commands, isEnabled], id, isDisconnected, spell, onShow }) {
  const show = () => onShow(commands);
  const run = (event) => {
    if (event.detail > 1) return; // after the first click of a double click, this button does the opposite
    show();
    write("fault", { commands: LANGUAGES.Scenario(commands) }).then(refresh, (error) =>
      notify(sentence(error.message), { tone: "bad", title: `${label} node ${id}:` }),
    );
  };
  return html`
    <button aria-label="${label} node ${id}" title=${spell(commands)} disabled=${!isEnabled || isDisconnected} onClick=${run} onFocus=${show}>
      <${Icon} name=${icon} />${label}
    </button>`;
}

function Node({ id, data, ...rest }) {
  const node = data.nodes.find((entry) => entry.id === id) ?? {};
  const own = data.ownNodes?.find((entry) => entry.id === id);
  const [tone, state] = stateOf(node, own, data);
  const role = node.isBroker
    ? `leads ${integer(node.leaders)} of ${count(node.replicas, "partition")}`
    : node.isVoter && "controller only";
  const facts = [node.address, node.rack && `rack ${node.rack}`, role].filter(Boolean);
  return html`
    <div class="node" role="group" aria-label="Node ${id}">
      <h3>Node ${id}${data.controller === id && !data.isStale && html`<span class="tag">Controller</span>`}<${Badge} tone=${tone}>${state}<//></h3>
      <p>${visible(facts.join(" · "))}</p>
      ${node.error && !own && html`<p>${sentence(node.error)}</p>`}
      ${
        own &&
        html`
        <div class="tools">
          ${faultsOf(own, data.ownNodes).map((fault) => html`<${FaultButton} fault=${fault} id=${id} isDisconnected=${data.isDisconnected} ...${rest} />`)}
        </div>`
      }
    </div>`;
}

export function Nodes({ data }) {
  const [language, setLanguage] = usePreference("language", "Python");
  const [commands, setCommands] = useState(null);
  const spell = LANGUAGES[language] ?? LANGUAGES.Python;
  const ids = [...new Set([...data.nodes, ...(data.ownNodes ?? [])].map((node) => node.id))].sort((a, b) => a - b);
  return html`
    <section class="card first" aria-label="Nodes">
      <div class="cells">
        ${ids.map((id) => html`<${Node} key=${id} id=${id} data=${data} spell=${spell} onShow=${setCommands} />`)}
      </div>
      ${
        data.ownNodes &&
        html`
        <footer class="snippet">
          ${
            commands
              ? html`<span>In a test</span><code>${spell(commands)}</code>
                   <${IconButton} name="copy" label="Copy the line" onClick=${() => copy(spell(commands))} />`
              : html`<span>Press a button to break a node. The line for your test appears here.</span>`
          }
          <${Choice} label="Language" options=${Object.keys(LANGUAGES)} value=${language} onChange=${setLanguage} />
        </footer>`
      }
    </section>`;
}

const EVENTS = {
  fault: ["fault", "fault"],
  "node-down": ["bad", "power"],
  "node-up": ["good", "check"],
  controller: ["info", "cluster"],
  leader: ["info", "leader"],
  offline: ["bad", "warning"],
  "isr-shrink": ["warn", "minus"],
  "isr-expand": ["good", "plus"],
};
const DEFAULT_OPTIONS = / (timeout=30000ms|count=1|skip=0)(?= |$)/g;
const VAGUE_MS = 10000;

const Entry = ({ kind, text, time, after, partitions, more }) => html`
  <li>
    <span class="dot ${EVENTS[kind][0]}"><${Icon} name=${EVENTS[kind][1]} /></span>
    <div>
      ${kind === "fault" ? html`Ran <code>${visible(text.replace(DEFAULT_OPTIONS, ""))}</code>` : text}
      <small>
        ${time - after > VAGUE_MS ? `between ${clock(after)} and ` : ""}${clock(time)}
        ${partitions.length > 0 && ` · ${visible(partitions.join(", "))}`}${more > 0 && ` and ${integer(more)} more`}
      </small>
    </div>
  </li>`;

export const Timeline = ({ events }) => html`
  <${Card} title="Timeline" kind="timeline">
    ${
      events.length === 0
        ? html`<${Empty} icon="fault" title="No changes seen yet">Elections, ISR changes and faults appear here.<//>`
        : html`<ol tabindex="0">${events.map((event) => html`<${Entry} ...${event} />`)}</ol>`
    }
  <//>`;
