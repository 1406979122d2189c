/* Screen for one process (#process/CAPABILITY/MODULE/ID): its state, tables, pending calls, log and operator
 * actions. */
import {change, gather, isDenied, messageOf, queryAll, queryOne} from "./api.js";
import {card, controls, element, pair, Summary, setText, Table} from "./dom.js";
import {calleeOf, callerOf, partyOf} from "./graph.js";
import {fieldsOf, linesTable, readLog} from "./log.js";
import {SavedTables} from "./tables.js";
import {count, dated, millis, NONE, sentence, text, timestamp} from "./values.js";

const SMALL_STATE = 8192; // characters
/* After a larger state is read, the pause lasts this long, and this many times as long as the read. */
const LARGE_STATE_PAUSE = {ms: 10000, factor: 20};
const LISTED_MAX = 20;

/** `done` is shown while the process has one of the statuses in `leaves`, and `past` from then on. */
const ACTIONS = [
    {
        name: "sleep",
        title: "Put to sleep",
        effect: "The state is saved, and the next message restores the process.",
        done: "The process is asleep.",
        leaves: ["asleep"],
        past: "It was put to sleep",
    },
    {
        name: "stop",
        title: "Stop",
        effect: "Unsaved state is lost, and callers may get an error.",
        done: "The process has stopped.",
        leaves: ["asleep", "not running"],
        past: "It was stopped",
    },
    {
        name: "forget",
        title: "Forget",
        effect: "The state, reminders, tables and tags are deleted permanently.",
        done: "The process was deleted.",
        leaves: ["not running"],
        past: "It was forgotten",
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

/** Returns a sentence, after a space, if a node reports that its store fails, or else "". @param {string} node */
async function storeTroubleOf(node) {
    const answers = await queryAll("stats").catch(() => []);
    const store = answers.find((answer) => answer.node === node)?.value?.health?.store;
    return store?.failing_since_ms ? ` ${sentence(`the store of ${node} is failing: ${text(store.why)}`)}` : "";
}

export class Process {
    /** @type {NodeQueries["show"] | undefined} */
    shown;
    /** Where the state was last read, whether the process was alive, and when a large state is next due. */
    lastRead = {node: "", isAlive: false, dueAt: 0};
    /** The last action, while its outcome holds. @type {{leaves: string[], past: string} | undefined} */
    outcome;
    looks = 0; // so that the replies to a superseded look are ignored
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
            this.looks++;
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

    /** Reading the state sends the process a message. So a large state is read seldom, and a process that was too busy
     * to reply is not queried again until it is idle. A start, an end or a move always makes the state due.
     * @param {NodeQueries["look"]} look */
    isStateDue(look) {
        const {node, isAlive, dueAt} = this.lastRead;
        if (!this.shown || node !== text(look.node) || isAlive !== Boolean(look.doing)) return true;
        if (this.shown.busy && text(look.doing) !== "idle") return false;
        return text(this.shown.state).length < SMALL_STATE || performance.now() >= dueAt;
    }

    async look() {
        const {capability, module, id} = this.process;
        const turn = ++this.looks;
        /** @type {NodeQueries["look"]} */
        const look = await queryOne("look", capability, module, id).catch((error) => {
            if (error.code !== "MESH_ENOCAPABILITY") throw error;
            return {node: "", doing: null}; // no node can run the process, but a store may have its state
        });
        if (turn !== this.looks) return;
        if (!this.sums.node.hasChildNodes()) this.showSums(look); // the store may take seconds to fail
        if (this.isStateDue(look)) await this.readState(look, turn);
        if (turn === this.looks) this.checkOutcome(this.showSums(look));
    }

    /** Returns the status that it shows. @param {NodeQueries["look"]} look */
    showSums(look) {
        const rest = this.shown?.state ? "asleep" : "not running";
        const status = text(look.doing) || (this.shown?.alive ? "alive" : rest); // it may have started since the look
        this.sums.show({
            status,
            node: text(look.node) || NONE,
            mailbox: look.doing ? `${count(look.mailbox)} of ${count(look.max_mailbox)}` : NONE,
            saved: timestamp(this.shown?.saved_ms ?? 0),
        });
        return status;
    }

    showUnknown() {
        this.sums.show({status: "unknown", node: NONE, mailbox: NONE, saved: NONE});
        this.checkOutcome("unknown");
    }

    /** @param {string} status */
    checkOutcome(status) {
        if (!this.outcome || this.outcome.leaves.includes(status)) return;
        setText(this.status, this.outcome.past);
        this.outcome = undefined;
    }

    /** @param {NodeQueries["look"]} look @param {number} turn */
    async readState(look, turn) {
        const {capability, module, id} = this.process;
        const began = performance.now();
        try {
            const shown = await queryOne("show", capability, module, id);
            if (turn !== this.looks) return;
            const pauseMs = Math.max(LARGE_STATE_PAUSE.ms, LARGE_STATE_PAUSE.factor * (performance.now() - began));
            this.lastRead = {node: text(look.node), isAlive: shown.alive, dueAt: performance.now() + pauseMs};
            this.showState(shown);
        } catch (error) {
            if (isDenied(error)) throw error;
            const cause = await storeTroubleOf(text(look.node));
            if (turn === this.looks) this.showUnreadable(`The state is unknown: ${messageOf(error)}.${cause}`);
        }
    }

    /** @param {string} why */
    showUnreadable(why) {
        this.shown = undefined;
        setText(this.state, why);
        this.state.className = "error";
        setText(this.stateNote, "");
        this.reminders.show([]);
        setText(this.reminders.note, "Unknown.");
        this.saved.hide();
    }

    /** @param {NodeQueries["show"]} shown */
    showState(shown) {
        const fresh = shown.alive && !shown.busy;
        const none = fresh ? "The module has no snapshot callback." : "Nothing is saved.";
        this.shown = shown;
        this.state.className = "";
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
    async act({name, title, effect, done, leaves, past}) {
        if (!confirm(`${title}: ${effect}\n\n${text(this.process.module)} ${text(this.process.id)}`)) return;
        this.outcome = undefined;
        setText(this.status, "Sending…");
        try {
            const reply = await change(name, this.process);
            if (reply === null) setText(this.status, `${title} was cancelled.`);
            else if (reply.existed === false) setText(this.status, `There was nothing to forget on ${dated()}.`);
            else {
                setText(this.status, done);
                this.outcome = {leaves, past: `${past} on ${dated()}.`};
            }
        } catch (error) {
            setText(this.status, `${title}, on ${dated()}: ${messageOf(error)}.`);
        }
        this.readAgain();
    }
}
