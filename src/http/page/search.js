/* The two walks through all processes, which are made only when somebody asks: for an id, and for the largest. */
import {ask, askAll, gather, messageOf, missing, Refusal} from "./ask.js";
import {element, PROCESS_COLUMNS, say, Table} from "./build.js";
import {byName, bytes, count, linkTo, NONE, sum, text} from "./values.js";

const FOUND_MAX = 100;
const LARGEST_MAX = 10;

/** @typedef {Identity & {node: string, alive?: boolean}} Hit */

/** What stores have. They do not know whether a process lives. @param {Binary} prefix @returns {Promise<Hit[]>} */
async function findSaved(prefix) {
    const hits = [];
    for (const {name: capability} of await ask("capabilities")) {
        try {
            const {ids} = await ask("ids", capability, prefix);
            hits.push(...ids.map(([module, id]) => ({capability, module, id, node: NONE})));
        } catch (error) {
            if (!(error instanceof Refusal && error.code === "MESH_ENOSTORE")) throw error;
        }
    }
    return hits;
}

/** @param {Hit} hit */
function stateOf({alive}) {
    return alive ? {text: "alive", look: "badge good"} : {text: alive === false ? "asleep" : "saved", look: "badge"};
}

export class Found {
    /** @type {Table<Hit>} */
    table = new Table("Found", "No process has such an id.", (/** @type {Hit} */ p) => linkTo(p), [
        ...PROCESS_COLUMNS,
        {title: "capability", value: (p) => text(p.capability)},
        {title: "state", value: stateOf},
    ]);
    told = this.table.node.appendChild(element("p", {class: "quiet", role: "status"}));

    /** @param {Binary} prefix */
    async search(prefix) {
        say(this.told, "Searching…");
        const answers = await askAll("find", prefix);
        const notes = [missing(answers)];
        const inMemory = gather(answers, (value) => value.processes);
        if (inMemory.length > 0) this.show(inMemory);
        try {
            const saved = answers.some((answer) => answer.value?.has_store) ? await findSaved(prefix) : [];
            if (this.show([...saved, ...inMemory]) >= FOUND_MAX) notes.push("There may be more: type more of the id.");
        } catch (error) {
            notes.push(`A store could not be searched: ${messageOf(error)}.`);
        }
        say(this.told, notes.join(" ").trim());
    }

    /** Returns how many different ones there are. @param {Hit[]} hits of two for one process, the later counts */
    show(hits) {
        const different = [...new Map(hits.map((hit) => [linkTo(hit), hit])).values()];
        this.table.show(different.sort((a, b) => byName(text(a.id), text(b.id))).slice(0, FOUND_MAX));
        return different.length;
    }
}

/** @typedef {Identity & {node: string, bytes: number}} Sized */

export class Largest {
    table = new Table("Largest", "No process is alive.", (/** @type {Sized} */ p) => linkTo(p), [
        ...PROCESS_COLUMNS,
        {title: "size", look: "number", value: (p) => bytes(p.bytes)},
    ]);
    told = element("p", {class: "quiet", role: "status"}, "Has every live process make a snapshot.");
    button = element("button", {click: () => this.toggle()}, "Measure");
    /** @type {"idle" | "measuring" | "cancelled"} */
    state = "idle";

    constructor() {
        this.table.node.append(element("div", {class: "controls"}, this.button, this.told));
    }

    async toggle() {
        this.state = this.state === "idle" ? "measuring" : "cancelled";
        if (this.state === "cancelled") return;
        say(this.button, "Cancel");
        await this.measure().catch((error) => say(this.told, messageOf(error)));
        say(this.button, "Measure");
        this.state = "idle";
    }

    /** Part by part, and after each a rest as long as it took. Leaving the screen ends it. */
    async measure() {
        /** @type {Sized[]} */
        let largest = [];
        let [seen, weighed, parts, silent] = [0, 0, 1, ""];
        for (let part = 0; part < parts && this.state === "measuring" && this.button.isConnected; part++) {
            const began = performance.now();
            const answers = await askAll("largest", String(part));
            const values = gather(answers, (value) => [value]);
            parts = Math.max(parts, ...values.map((value) => value.parts));
            seen = sum([seen, ...values.map((value) => value.seen)]);
            weighed = sum([weighed, ...values.map((value) => value.weighed)]);
            silent ||= missing(answers);
            largest = [...largest, ...gather(answers, (value) => value.processes)]
                .sort((a, b) => b.bytes - a.bytes)
                .slice(0, LARGEST_MAX);
            this.table.show(largest);
            say(
                this.told,
                `${count(seen)} measured${part + 1 < parts ? " so far" : ""}, ${count(weighed)} with their snapshots. ${silent}`,
            );
            if (part + 1 < parts) await new Promise((resolve) => setTimeout(resolve, performance.now() - began));
        }
    }
}
