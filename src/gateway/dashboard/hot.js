/* The ids with the most messages and with the slowest handlers, as the nodes estimate them from samples. */
import {gather} from "./api.js";
import {keyOfProcess, PROCESS_COLUMNS, pair, Table} from "./dom.js";
import {duration, linkTo, linkToSearch, rate, text} from "./values.js";

/** @typedef {HotId & {node: string, perSecond: number}} Hot */

/** Returns both lists for the whole cluster, highest first. @param {Answer<ClusterQueries["hot_ids"]>[]} answers */
function hotIdsOf(answers) {
    const list = (/** @type {"most_called" | "slowest"} */ name) =>
        gather(answers, (report) =>
            report[name].map((id) => ({...id, perSecond: (1000 * id.messages) / report.window_ms})),
        );
    return {
        mostCalled: list("most_called").sort((a, b) => b.perSecond - a.perSecond),
        slowest: list("slowest").sort((a, b) => b.mean_ns - a.mean_ns),
    };
}

/** Of a long id whose process has ended, a node knows only the beginning. @param {HotId} hot */
function hotIdCell(hot) {
    return hot.truncated
        ? {text: `${text(hot.id)}…`, href: linkToSearch(hot.id), look: "id"}
        : {text: text(hot.id), href: linkTo(hot), look: "id"};
}

/** @type {import("./dom.js").Column<Hot>[]} */
const NAMES = [{title: "id", value: hotIdCell}, ...PROCESS_COLUMNS.slice(1)];
const EMPTY = "No id stands out.";

export class HotIds {
    /** @type {Table<Hot>} */
    mostCalled = new Table("Most called in the last 5 s", EMPTY, keyOfProcess, [
        ...NAMES,
        {title: "messages/s", look: "number", value: (p) => rate(p.perSecond)},
        {title: "mean handler", look: "number wide", value: (p) => duration(p.mean_ns)},
    ]);
    /** @type {Table<Hot>} */
    slowest = new Table("Slowest in the last 5 s", EMPTY, keyOfProcess, [
        ...NAMES,
        {title: "mean handler", look: "number", value: (p) => duration(p.mean_ns)},
        {title: "messages/s", look: "number wide", value: (p) => rate(p.perSecond)},
    ]);
    node = pair(this.mostCalled, this.slowest);

    /** @param {Answer<ClusterQueries["hot_ids"]>[]} answers @param {number} max */
    show(answers, max) {
        const {mostCalled, slowest} = hotIdsOf(answers);
        const known = answers.some((answer) => answer.value);
        this.mostCalled.empty = this.slowest.empty = known ? EMPTY : "Unknown: no node has reported its ids.";
        this.mostCalled.show(mostCalled.filter((p) => p.perSecond >= 1).slice(0, max));
        this.slowest.show(slowest.slice(0, max));
    }
}
