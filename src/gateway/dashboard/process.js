/* Screen for one process (#process/CAPABILITY/MODULE/ID): its state, tables, pending calls, log and operator
 * actions. */
import {change, gather, messageOf, queryAll, queryOne} from "./api.js";
import {card, controls, element, pair, Summary, setText, Table} from "./dom.js";
import {calleeOf, callerOf, partyOf} from "./graph.js";
import {fieldsOf, linesTable, readLog} from "./log.js";
import {SavedTables} from "./tables.js";
import {count, millis, NONE, text, timestamp} from "./values.js";

const SMALL_STATE = 8192; // characters
const LISTED_MAX = 20;
const ACTIONS = [
    {
        name: "sleep",
        title: "Put to sleep",
        effect: "The state is saved, and the next message restores the process.",
        done: "The process is asleep.",
    },
    {
        name: "stop",
        title: "Stop",
        effect: "Unsaved state is lost, and callers may get an error.",
        done: "The process has stopped.",
    },
    {
        name: "forget",
        title: "Forget",
        effect: "The state, reminders, tables and tags are deleted permanently.",
        done: "The process was deleted.",
    },
];

/** @param {string} title @param {typeof callerOf} other selects the caller or the callee */
function waitsTable(title, other) {
    return new Table(title, "None.", (/** @type {Wait & {key: string}} */ wait) => wait.key, [
        {title: "id", value: (wait) => ({text: other(wait).name, href: other(wait).href, look: "id"})},
        {title: "module", value: (wait) => other(wait).module},
        {title: "for", look: "number", value: (wait) => millis(wait.since_ms)},
    ]);
}

export class Process {
    /** @type {NodeQueries["show"] | undefined} */
    shown;
    sums = new Summary();
    state = element("pre", {tabindex: 0});
    stateNote = element("p", {class: "quiet"});
    status = element("p", {role: "status"});
    waitsFor = waitsTable("Waiting on", calleeOf);
    waiters = waitsTable("Waiting callers", callerOf);
    lines = linesTable("In the log");
    reminders = new Table("Reminders", "No reminders.", (/** @type {Reminder} */ r) => text(r.name), [
        {title: "name", value: (r) => text(r.name)},
        {title: "due", value: (r) => timestamp(r.at_ms)},
        {title: "every", look: "number", value: (r) => millis(r.every_ms || NaN)},
        {title: "message", value: (r) => ({text: text(r.message), look: "code"})},
    ]);

    /** @param {Binary[]} args @param {() => void} refreshNow refreshes the screen immediately */
    constructor([capability = "", module = "", id = ""], refreshNow) {
        this.process = {capability, module, id};
        this.saved = new SavedTables(this.process);
        this.readAgain = () => {
            this.shown = undefined;
            this.saved.reload();
            refreshNow();
        };
        const title = element(
            "h2",
            {class: "title"},
            text(id),
            element("small", {}, `${text(module)} in ${text(capability)}`),
        );
        const buttons = ACTIONS.map((action) =>
            element("button", {class: action.name, title: action.effect, click: () => this.act(action)}, action.title),
        );
        const reread = controls(element("button", {click: this.readAgain}, "Read again"), this.stateNote);
        const state = card("State", this.state, reread);
        const {tags, tables, rows} = this.saved;
        const cards = pair(state, this.reminders, tags, tables, rows, this.waitsFor, this.waiters);
        this.node = element("div", {}, controls(title, this.status, ...buttons), this.sums, cards, this.lines);
    }

    async refresh() {
        const [waits, log] = await Promise.all([queryAll("waits"), readLog(), this.look()]);
        const {capability, module, id} = this.process;
        const {key} = partyOf(capability, module, id);
        const all = gather(waits, (value) => value.waits).map((wait, i) => ({...wait, key: String(i)}));
        this.waitsFor.show(all.filter((wait) => callerOf(wait).key === key));
        this.waiters.show(
            all.filter((wait) => calleeOf(wait).key === key),
            LISTED_MAX,
        );
        this.lines.show(
            log.lines.filter((line) => this.isNamedIn(fieldsOf(line))),
            LISTED_MAX,
        );
        return waits;
    }

    /** @param {Map<string, string>} fields */
    isNamedIn(fields) {
        return (
            fields.has("id") &&
            Object.entries(this.process).every(([key, value]) => !fields.has(key) || fields.get(key) === text(value))
        );
    }

    /** Reading the state sends the process a message. So a large state is read only once, and a process that was too
     * busy to reply is not queried again until it is idle. */
    async look() {
        const {capability, module, id} = this.process;
        const look = await queryOne("look", capability, module, id);
        const doing = text(look.doing);
        const stillBusy = this.shown?.busy && doing !== "idle" && doing !== "";
        if (!stillBusy && text(this.shown?.state).length < SMALL_STATE)
            this.showState(await queryOne("show", capability, module, id));
        this.sums.show({
            status: doing || (this.shown?.state ? "asleep" : "not running"),
            node: text(look.node) || NONE,
            mailbox: look.doing ? `${count(look.mailbox)} of ${count(look.max_mailbox)}` : NONE,
            saved: timestamp(this.shown?.saved_ms ?? 0),
        });
    }

    /** @param {NodeQueries["show"]} shown */
    showState(shown) {
        const fresh = shown.alive && !shown.busy;
        const none = fresh ? "The module has no snapshot callback." : "Nothing is saved.";
        this.shown = shown;
        setText(this.state, shown.state === null ? none : text(shown.state));
        setText(
            this.stateNote,
            fresh
                ? `As of ${timestamp(Date.now())}.`
                : `As last saved${shown.busy ? ": it is too busy to answer" : ""}.`,
        );
        this.reminders.show(shown.reminders, 5 * LISTED_MAX);
        this.saved.show(shown);
    }

    /** @param {typeof ACTIONS[number]} action */
    async act({name, title, effect, done}) {
        if (!confirm(`${title}: ${effect}\n\n${text(this.process.module)} ${text(this.process.id)}`)) return;
        setText(this.status, "Sending…");
        setText(
            this.status,
            await change(name, this.process).then(
                () => done,
                (error) => `${title}: ${messageOf(error)}.`,
            ),
        );
        this.readAgain();
    }
}
