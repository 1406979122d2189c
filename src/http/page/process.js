/* One process (#process/CAPABILITY/MODULE/ID): what is in it, whom it waits for, and what can be done with it. */
import {ask, askAll, change, gather, messageOf, Refusal} from "./ask.js";
import {card, element, Sums, say, Table} from "./build.js";
import {calleeOf, callerOf, partyOf} from "./graph.js";
import {fieldsOf, linesTable, readLog} from "./log.js";
import {count, millis, moment, NONE, text} from "./values.js";

const SMALL_STATE = 8192; // characters
const LISTED_MAX = 20;
const ACTIONS = [
    {
        name: "sleep",
        title: "Put to sleep",
        effect: "Its state is saved, and the next message wakes it.",
        done: "It is asleep.",
    },
    {
        name: "stop",
        title: "Stop",
        effect: "What it has not saved is lost, and its callers may get an error.",
        done: "It has stopped.",
    },
    {
        name: "forget",
        title: "Forget",
        effect: "Its state and its reminders are deleted for good.",
        done: "It is forgotten.",
    },
];

/** @param {string} title @param {typeof callerOf} other the end of a wait that is listed */
function waitsTable(title, other) {
    return new Table(title, "Nobody.", (/** @type {Wait & {key: string}} */ wait) => wait.key, [
        {title: "id", value: (wait) => ({text: other(wait).name, href: other(wait).href, look: "id"})},
        {title: "module", value: (wait) => other(wait).module},
        {title: "for", look: "number", value: (wait) => millis(wait.since_ms)},
    ]);
}

export class Process {
    /** @type {OfOne["show"] | undefined} */
    shown;
    sums = new Sums();
    state = element("pre", {tabindex: 0});
    stateNote = element("p", {class: "quiet"});
    told = element("p", {role: "status"});
    waitsFor = waitsTable("It waits for", calleeOf);
    waiters = waitsTable("Waiting for it", callerOf);
    lines = linesTable("In the log");
    reminders = new Table("Reminders", "It has none.", (/** @type {Reminder} */ r) => text(r.name), [
        {title: "name", value: (r) => text(r.name)},
        {title: "due", value: (r) => moment(r.at_ms)},
        {title: "every", look: "number", value: (r) => millis(r.every_ms || NaN)},
        {title: "message", value: (r) => ({text: text(r.message), look: "code"})},
    ]);

    /** @param {Binary[]} args @param {() => void} again has the screen refreshed at once */
    constructor([capability = "", module = "", id = ""], again) {
        this.process = {capability, module, id};
        this.readAgain = () => {
            this.shown = undefined;
            again();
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
        const reread = element(
            "div",
            {class: "controls"},
            element("button", {click: this.readAgain}, "Read again"),
            this.stateNote,
        );
        const cards = element(
            "div",
            {class: "pair"},
            card("State", this.state, reread),
            this.reminders.node,
            this.waitsFor.node,
            this.waiters.node,
        );
        this.node = element(
            "div",
            {},
            element("div", {class: "controls"}, title, this.told, ...buttons),
            this.sums.node,
            cards,
            this.lines.node,
        );
    }

    async refresh() {
        const [waits, log] = await Promise.all([askAll("waits"), readLog(), this.look()]);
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

    /** Reading a state is a message to the process. So a large one is read once, and a process that has not answered
     * is not asked again while it is at work. */
    async look() {
        const {capability, module, id} = this.process;
        const look = await ask("look", capability, module, id).catch((error) => {
            if (!(error instanceof Refusal && error.code === "MESH_EINVAL")) throw error; // else: an older node
        });
        const doing = look ? text(look.doing) : NONE;
        const stillBusy = this.shown?.busy && doing !== "idle" && doing !== "";
        if (!stillBusy && text(this.shown?.state).length < SMALL_STATE)
            this.showState(await ask("show", capability, module, id));
        this.sums.show({
            status: doing || (this.shown?.state ? "asleep" : "not running"),
            node: text(look?.node) || NONE,
            mailbox: look?.doing ? `${count(look.mailbox)} of ${count(look.max_mailbox)}` : NONE,
            saved: moment(this.shown?.saved_ms ?? 0),
        });
    }

    /** @param {OfOne["show"]} shown */
    showState(shown) {
        const fresh = shown.alive && !shown.busy;
        const none = fresh ? "Its module makes no snapshot." : "Nothing is saved.";
        this.shown = shown;
        say(this.state, shown.state === null ? none : text(shown.state));
        say(
            this.stateNote,
            fresh ? `As of ${moment(Date.now())}.` : `As last saved${shown.busy ? ": it is too busy to answer" : ""}.`,
        );
        this.reminders.show(shown.reminders, 5 * LISTED_MAX);
    }

    /** @param {typeof ACTIONS[number]} action */
    async act({name, title, effect, done}) {
        if (!confirm(`${title}: ${effect}\n\n${text(this.process.module)} ${text(this.process.id)}`)) return;
        say(this.told, "Asking…");
        say(
            this.told,
            await change(name, this.process).then(
                () => done,
                (error) => `${title}: ${messageOf(error)}.`,
            ),
        );
        this.readAgain();
    }
}
