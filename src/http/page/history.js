/* The last hour, which each node keeps for itself, so that it is there when the page is opened. Nodes take their
 * samples at different moments and by different clocks: each sample is put at the steps of our clock that it covers. */
import {askAll} from "./ask.js";
import {element} from "./build.js";
import {Chart} from "./chart.js";
import {bytes, count, duration, rate, sum} from "./values.js";

const STEP_MS = 10000;
const HOUR_STEPS = 360;
const FEWEST_STEPS = 6;

/** @param {number[]} values */
const worst = (values) => Math.max(0, ...values.filter(Number.isFinite)) || NaN;

/** @type {{title: string, of: Measure, format: (n: number) => string, join: typeof sum, look?: string}[]} */
const CHARTS = [
    {title: "Calls a second", of: "calls", format: rate, join: sum},
    {title: "Call p99", of: "call_p99_ns", format: duration, join: worst, look: "time"},
    {title: "Errors a second", of: "errors", format: rate, join: sum, look: "fault"},
    {title: "Handler p99", of: "handler_p99_ns", format: duration, join: worst, look: "time"},
    {title: "Processes", of: "processes", format: count, join: sum},
    {title: "Memory", of: "memory_bytes", format: bytes, join: sum},
    {title: "States not saved", of: "unsaved", format: count, join: sum},
];

/** By step and node, a value for each chart. Kept from screen to screen. @type {Map<number, Map<string, number[]>>} */
const steps = new Map();
let askedAt = 0;

/** The newest sample stands for the next step too, until one comes for that.
 * @param {string} node @param {OfAll["history"]} columns */
function take(node, columns) {
    const skew = Date.now() - (columns.now_ms ?? Date.now());
    for (const [i, at] of columns.at_ms.entries()) {
        const span = columns.span_ms[i];
        const values = CHARTS.map((c) => (columns[c.of]?.[i] ?? NaN) * (c.format === rate ? 1000 / span : 1));
        for (let step = Math.ceil((at + skew - span) / STEP_MS); step <= (at + skew) / STEP_MS + 1.5; step++)
            steps.set(step, (steps.get(step) ?? new Map()).set(node, values));
    }
}

export class Hour {
    charts = CHARTS.map((c) => new Chart(c.title, c.format, c.look));
    node = element("div", {class: "charts"}, ...this.charts.map((chart) => chart.node));

    /** @param {string} only the name of a node, or "" for all */
    async refresh(only) {
        const now = Date.now();
        if (Math.abs(now - askedAt) >= STEP_MS) {
            const answers = await askAll("history", now - askedAt < 4 * STEP_MS ? "60" : "3600");
            askedAt = now;
            for (const {node, value} of answers) if (value) take(node, value);
        }
        const last = Math.floor(askedAt / STEP_MS);
        for (const step of steps.keys()) if (step <= last - HOUR_STEPS) steps.delete(step);
        const first = Math.min(last - FEWEST_STEPS, ...steps.keys());
        const samples = Array.from({length: last - first + 1}, (_, i) =>
            [...(steps.get(first + i) ?? [])].filter(([node]) => only === "" || node === only),
        );
        for (const [c, chart] of this.charts.entries())
            chart.show(
                samples.map((ofNodes, i) => ({
                    at: (first + i) * STEP_MS,
                    value: CHARTS[c].join(ofNodes.map(([, values]) => values[c])),
                })),
            );
    }
}
