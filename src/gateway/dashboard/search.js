/* Searches by id prefix and by tag, and the list of the largest processes. They scan all processes or read a store, so
 * they run only on request. */
import {ApiError, describeFailures, gather, isDenied, messageOf, queryAll, queryOne} from "./api.js";
import {badge, controls, element, field, formOf, Pager, PROCESS_COLUMNS, setText, Table, TYPED_EXACTLY} from "./dom.js";
import {
    byName,
    bytes,
    bytesOf,
    count,
    dated,
    linkTo,
    linkToTagged,
    NONE,
    sentence,
    sum,
    text,
    typed,
} from "./values.js";

const FOUND_MAX = 100;
const LARGEST_MAX = 10;
const ID_BYTES_MAX = 4096;
/** A cursor that skips the rest of a module. Only ids that begin with these 64 bytes sort after it. */
const LAST_ID = {$base64: btoa("\xff".repeat(64))};

/** @typedef {Identity & {node: string, alive?: boolean}} Hit */

/** Reads the first page of each module in a capability's store. The store sorts by module and then by id, so a module
 * with many matches would hide the next ones, and an exact match is the first of its module.
 * @param {Binary} capability @param {Binary} prefix @returns {Promise<Hit[]>} */
async function findInStore(capability, prefix) {
    const hits = [];
    /** @type {Binary[]} */
    let after = [];
    for (;;) {
        const {ids} = await queryOne("ids", capability, prefix, ...after);
        hits.push(...ids.map(([module, id]) => ({capability, module, id, node: NONE})));
        const module = ids.at(-1)?.[0] ?? "";
        if (ids.length < FOUND_MAX || module === after[0]) return hits;
        after = [module, LAST_ID];
    }
}

/** Searches the stores, which cannot tell if a process runs. @param {Binary} prefix @returns {Promise<Hit[]>} */
async function findSaved(prefix) {
    const hits = [];
    for (const {name: capability} of await queryOne("capabilities")) {
        try {
            hits.push(...(await findInStore(capability, prefix)));
        } catch (error) {
            if (!(error instanceof ApiError && error.code === "MESH_ENOSTORE")) throw error;
        }
    }
    return hits;
}

/** @param {Hit} hit */
function stateOf({alive}) {
    return alive ? badge("alive", "good") : {text: alive === false ? "asleep" : "saved", look: "badge"};
}

export class Found {
    /** @type {Table<Hit>} */
    table = new Table("Found", "No process has such an id.", (/** @type {Hit} */ p) => linkTo(p), [
        ...PROCESS_COLUMNS,
        {title: "capability", value: (p) => text(p.capability)},
        {title: "state", value: stateOf},
    ]);
    status = this.table.node.appendChild(element("p", {class: "quiet", role: "status"}));

    /** Shows a failure in place of the result. Throws only if a token is needed. @param {Binary} prefix */
    async search(prefix) {
        setText(this.status, "Searching…");
        try {
            if (bytesOf(prefix).length > ID_BYTES_MAX)
                throw new Error(`An id has at most ${count(ID_BYTES_MAX)} bytes`);
            const notes = await this.find(prefix);
            setText(this.status, [`As of ${dated()}.`, ...notes].join(" "));
        } catch (error) {
            if (isDenied(error)) throw error;
            setText(this.status, sentence(messageOf(error)));
            this.status.className = "error";
        }
    }

    /** Returns sentences about what the result may lack. @param {Binary} prefix */
    async find(prefix) {
        const answers = await queryAll("find", prefix);
        const notes = [describeFailures(answers)];
        const inMemory = gather(answers, (value) => value.processes);
        if (inMemory.length > 0) this.show(inMemory, prefix);
        try {
            const saved = answers.some((answer) => answer.value?.has_store) ? await findSaved(prefix) : [];
            if (this.show([...saved, ...inMemory], prefix) >= FOUND_MAX)
                notes.push("There may be more: type more of the id.");
        } catch (error) {
            notes.push(`A store could not be searched: ${messageOf(error)}.`);
        }
        return notes.filter(Boolean);
    }

    /** Lists exact matches first. Returns the number of distinct processes.
     * @param {Hit[]} hits later duplicates replace earlier ones @param {Binary} prefix */
    show(hits, prefix) {
        const different = [...new Map(hits.map((hit) => [linkTo(hit), hit])).values()];
        const isExact = (/** @type {Hit} */ hit) => text(hit.id) === text(prefix);
        different.sort((a, b) => +isExact(b) - +isExact(a) || byName(text(a.id), text(b.id)));
        this.table.show(different.slice(0, FOUND_MAX));
        return different.length;
    }
}

/** The processes of a module whose tag has a value, a page at a time. */
export class Tagged {
    inputs = ["Capability", "Module", "Tag", "Value"].map((title) => ({
        title,
        input: element("input", {...TYPED_EXACTLY, required: title !== "Value"}),
    }));
    /** The capability, module, tag and value of the search. @type {Binary[]} */
    query = [];
    table = new Table("Tagged", "No process has such a tag.", (/** @type {Identity} */ p) => linkTo(p), [
        {title: "id", value: (p) => ({text: text(p.id), href: linkTo(p), look: "id"})},
    ]);
    pager = new Pager((cursor) => this.read(cursor), this.table);
    fields = this.inputs.map(({title, input}) => field(title, input));
    form = formOf("controls fields", "Find by tag", () => this.submit(), ...this.fields);

    /** @param {Binary[]} query */
    constructor(query) {
        this.table.node.hidden = true;
        if (query.length !== this.inputs.length) return;
        for (const [i, {input}] of this.inputs.entries()) input.value = text(query[i]);
        this.search(query);
    }

    submit() {
        const [capability, module, name, value] = this.inputs.map(({input}) => typed(input.value));
        history.replaceState(null, "", linkToTagged({capability, module}, {name, value}));
        this.search([capability, module, name, value]);
    }

    /** @param {Binary[]} query */
    search(query) {
        this.query = query;
        this.table.node.hidden = false;
        this.pager.begin();
    }

    /** @param {Binary | undefined} cursor */
    async read(cursor) {
        const [capability, module] = this.query;
        const {matches, next} = await queryOne("tagged", ...this.query, ...(cursor === undefined ? [] : [cursor]));
        const items = matches.map(([id]) => ({capability, module, id}));
        return {items, next, note: `${count(items.length)} ${items.length === 1 ? "process" : "processes"}`};
    }
}

/** @typedef {Identity & {node: string, bytes: number}} Sized */

export class Largest {
    table = new Table("Largest", "No process is alive.", (/** @type {Sized} */ p) => linkTo(p), [
        ...PROCESS_COLUMNS,
        {title: "memory", look: "number", value: (p) => bytes(p.bytes)},
    ]);
    status = element(
        "p",
        {class: "quiet", role: "status"},
        "Measures the memory of every live process, without its rows.",
    );
    button = element("button", {click: () => this.toggle()}, "Measure");
    /** @type {"idle" | "measuring" | "cancelled"} */
    state = "idle";

    constructor() {
        this.table.node.append(controls(this.button, this.status));
    }

    async toggle() {
        this.state = this.state === "idle" ? "measuring" : "cancelled";
        if (this.state === "cancelled") return;
        setText(this.button, "Cancel");
        await this.measure().catch((error) => setText(this.status, sentence(messageOf(error))));
        setText(this.button, "Measure");
        this.state = "idle";
    }

    /** Scans in parts, pausing after each for as long as it took. Stops when the user leaves the screen. */
    async measure() {
        /** @type {Sized[]} */
        let largest = [];
        let [seen, weighed, parts, silent] = [0, 0, 1, ""];
        for (let part = 0; part < parts && this.state === "measuring" && this.button.isConnected; part++) {
            const began = performance.now();
            const answers = await queryAll("largest", String(part));
            const values = gather(answers, (value) => [value]);
            parts = Math.max(parts, ...values.map((value) => value.parts));
            seen = sum([seen, ...values.map((value) => value.seen)]);
            weighed = sum([weighed, ...values.map((value) => value.weighed)]);
            silent ||= describeFailures(answers);
            largest = [...largest, ...gather(answers, (value) => value.processes)]
                .sort((a, b) => b.bytes - a.bytes)
                .slice(0, LARGEST_MAX);
            this.table.show(largest);
            const scope = part + 1 < parts ? ` in ${part + 1} of ${parts} parts` : "";
            const total = `${count(seen)} measured${scope}, ${count(weighed)} with their snapshots, as of ${dated()}.`;
            setText(this.status, `${total} Rows of tables are not counted. ${silent}`);
            if (part + 1 < parts) await new Promise((resolve) => setTimeout(resolve, performance.now() - began));
        }
    }
}
