/* Charts of the last hour. Each node keeps its own history, so the charts are filled when the page opens. Nodes sample
 * at different times and with different clocks, so each sample is mapped to the local time steps that it covers. */
import {queryAll} from "./api.js";
import {Chart} from "./chart.js";
import {element, setText} from "./dom.js";
import {bytes, count, duration, listed, rate, sum, text} from "./values.js";

const STEP_MS = 10000;
const HOUR_STEPS = 360;
const MIN_STEPS = 6;

/** @param {number[]} values */
const worst = (values) => Math.max(0, ...values.filter(Number.isFinite)) || NaN;

/** @type {{title: string, of: Measure, format: (n: number) => string, join: typeof sum, look?: string}[]} */
const CHARTS = [
    {title: "Calls per second", of: "calls", format: rate, join: sum},
    {title: "Call p99", of: "call_p99_ns", format: duration, join: worst, look: "time"},
    {title: "Errors per second", of: "errors", format: rate, join: sum, look: "fault"},
    {title: "Handler p99", of: "handler_p99_ns", format: duration, join: worst, look: "time"},
    {title: "Processes", of: "processes", format: count, join: sum},
    {title: "Memory", of: "memory_bytes", format: bytes, join: sum},
    {title: "States not saved", of: "unsaved", format: count, join: sum},
];

/** Chart values by step and node, shared by all screens. @type {Map<number, Map<string, number[]>>} */
const steps = new Map();
let fetchedAt = 0;

/** Stores a node's samples. The newest also fills the next step until that step's sample arrives.
 * @param {string} node @param {ClusterQueries["history"]} columns */
function addSamples(node, columns) {
    const skew = Date.now() - (columns.now_ms ?? Date.now());
    for (const [i, at] of columns.at_ms.entries()) {
        const span = columns.span_ms[i];
        const values = CHARTS.map((c) => (columns[c.of]?.[i] ?? NaN) * (c.format === rate ? 1000 / span : 1));
        for (let step = Math.ceil((at + skew - span) / STEP_MS); step <= (at + skew) / STEP_MS + 1.5; step++)
            steps.set(step, (steps.get(step) ?? new Map()).set(node, values));
    }
}

/** Whether the charts lack a node's samples from before it was lost. @param {Loss} loss */
function lacksPastOf({node, ago_ms: agoMs}) {
    const lostStep = (Date.now() - agoMs) / STEP_MS;
    const hasSample = [...steps].some(([step, byNode]) => step < lostStep && byNode.has(text(node)));
    return agoMs < HOUR_STEPS * STEP_MS && !hasSample;
}

export class Hour {
    note = element("p", {class: "quiet"});
    charts = CHARTS.map((c) => new Chart(c.title, c.format, c.look));
    node = element("div", {class: "charts"}, ...this.charts);

    /** A node's history ends with it. Peers remember the nodes that they have lost, but not those that were stopped.
     * @param {Loss[]} losses */
    showGaps(losses) {
        const lost = [...new Set(losses.filter(lacksPastOf).map((loss) => text(loss.node)))];
        const named = lost.length > 0 ? `, such as ${listed(lost)}` : "";
        setText(this.note, `The charts lack the past of nodes that ended before this page was loaded${named}.`);
    }

    /** @param {string} only the name of a node, or "" for all */
    async refresh(only) {
        const now = Date.now();
        if (Math.abs(now - fetchedAt) >= STEP_MS) {
            const answers = await queryAll("history", now - fetchedAt < 4 * STEP_MS ? "60" : "3600");
            fetchedAt = now;
            for (const {node, value} of answers) if (value) addSamples(node, value);
        }
        const last = Math.floor(fetchedAt / STEP_MS);
        for (const step of steps.keys()) if (step <= last - HOUR_STEPS) steps.delete(step);
        const first = Math.min(last - MIN_STEPS, ...steps.keys());
        const samples = Array.from({length: last - first + 1}, (_, i) =>
            [...(steps.get(first + i) ?? [])].filter(([node]) => only === "" || node === only),
        );
        for (const [c, chart] of this.charts.entries())
            chart.show(
                samples.map((byNode, i) => ({
                    at: (first + i) * STEP_MS,
                    value: CHARTS[c].join(byNode.map(([, values]) => values[c])),
                })),
            );
    }
}
