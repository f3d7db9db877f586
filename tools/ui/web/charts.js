// Line charts of [time, value] points. An unknown value leaves a gap.
import { html, useState } from "./core.js";
import { clock, compact, duration } from "./format.js";
import { Card } from "./parts.js";

const SHORTEST_SPAN = 30000;
const LONGEST_STEP = 8000;

/** Rounds up to 1, 2, 4 or 6 times a power of ten. */
export function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return unit * [1, 2, 4, 6, 10].find((factor) => factor * unit >= value);
}

/** Draws into a box of 100 by 100. */
function Line({ points, from, to, top, color = 0, isFilled }) {
  const runs = [];
  points.forEach(([time, value], i) => {
    if (value == null) return;
    if (points[i - 1]?.[1] == null || time - points[i - 1][0] > LONGEST_STEP) runs.push([]);
    runs.at(-1).push([(100 * (time - from)) / (to - from || 1), 100 - (100 * value) / top]);
  });
  const area = runs.map((run) => `M${run[0][0]},100L${run.join("L")}V100z`).join("");
  return html`
    <g class="color${color % 6}">
      ${isFilled && html`<path class="area" d=${area} />`}
      <path class="line" d=${runs.map((run) => `M${run[0]}L${run.join("L")}`).join("")} />
    </g>`;
}

const highest = (points) => points.reduce((top, [, value]) => Math.max(top, value), 2);

export const Trend = ({ points, color }) =>
  points.length > 1 &&
  html`
    <svg class="trend" viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      <${Line} points=${points} from=${points[0][0]} to=${points.at(-1)[0]} top=${highest(points)} color=${color} isFilled />
    </svg>`;

/** `lines` are {points, color, name}. Faults appear as vertical marks. */
export function Chart({ title, unit, lines, data, blank = "No measurements yet" }) {
  const [pointer, setPointer] = useState(null);
  const all = lines.flatMap((line) => line.points);
  const to = all.at(-1)?.[0] ?? data.now;
  const span = Math.max(SHORTEST_SPAN, to - (all[0]?.[0] ?? to));
  const from = to - span;
  const top = roundUp(highest(all));
  const time = from + (pointer ?? 1) * span;
  const valueOf = ({ points }) => compact(points.findLast(([at]) => at <= time && at > time - LONGEST_STEP)?.[1]);
  const mark = (at, kind) => html`<path class=${kind} d="M${(100 * (at - from)) / span},0V100" />`;
  const faults = data.events.filter((event) => event.kind === "fault" && event.time >= from && event.time <= to);
  const track = (event) => setPointer(event.offsetX / event.currentTarget.clientWidth);
  const figure = (line) =>
    line.name
      ? html`<span class="key color${line.color % 6}">${line.name} <b>${valueOf(line)}</b></span>`
      : html`<strong>${valueOf(line)}</strong>`;
  return html`
    <${Card} title=${title} kind="chart" tools=${html`<small>${pointer == null ? unit : clock(time)}</small>`}>
      <div class="figures">${lines.map(figure)}</div>
      ${
        all.length === 0
          ? html`<p class="blank">${blank}</p>`
          : html`
        <div class="plot">
          <div class="y"><span>${compact(top)}</span><span>${compact(top / 2)}</span><span>0</span></div>
          <svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label="${title} over ${duration(span)}"
            onPointerMove=${track} onPointerLeave=${() => setPointer(null)}>
            <path class="grid" d="M0,0H100M0,50H100M0,100H100" />
            ${faults.map((event) => mark(event.time, "mark"))}
            ${lines.map((line) => html`<${Line} ...${line} from=${from} to=${to} top=${top} isFilled=${!line.name} />`)}
            ${pointer != null && mark(time, "pointer")}
          </svg>
          <div class="x"><span>${clock(from)}</span><span>${clock(to)}</span></div>
        </div>`
      }
    <//>`;
}

/** The two charts that clusters, topics and groups have. */
export const RateAndLag = ({ data, rate = "Produced" }) => html`
  <${Chart} title=${rate} unit="records/s" data=${data} lines=${[{ points: data.content.rates }]} />
  <${Chart} title="Consumer lag" unit="records" data=${data} lines=${[{ points: data.content.lags, color: 1 }]}
    blank="No committed offsets seen" />`;
