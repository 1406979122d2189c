/* Types of the /admin/ responses, for the type checker. They mirror src/node/admin/functions.h in the JSON mapping of
 * docs/reference/http.md. */

/** A JSON-encoded binary or atom. text() in values.js formats it. */
type Binary = string | {$base64: string};

/** One node's reply to a cluster-wide query: a value or an error message. BEAM nodes are not queried. */
type Answer<T> = {node: string; at_ms?: number; value?: T; error?: string; message?: string; beam?: boolean};

type Identity = {capability: Binary; module: Binary; id: Binary};
type Times = [ns: number, count: number][];
type Stats = Record<"calls" | "timeouts" | "busy" | "refused" | "crashes" | "processes", number> & {
    cluster: {held: number};
    errors: number;
    call_times?: Times;
    handler_times?: Times;
    health?: {
        uptime_ms: number;
        memory_bytes: number;
        draining: boolean;
        drained: boolean;
        store: {
            waiting: number;
            failing_since_ms: number;
            why: Binary;
            oldest_unsaved_ms?: number;
            oldest_load_ms?: number;
        } | null;
    };
};
type Measure = "calls" | "errors" | "call_p99_ns" | "handler_p99_ns" | "processes" | "memory_bytes" | "unsaved";
type Busy = Identity & {
    core_permille: number;
    mailbox: number;
    max_mailbox: number;
    handler_ms: number;
    stuck: boolean;
};
type Crashing = Identity & {crashes: number; ago_ms: number; backs_off: boolean};
type CrashGroup = Identity & {pattern: Binary; reason: Binary; crashes: number; ago_ms: number};
type HotId = Identity & {truncated: boolean; messages: number; mean_ns: number; max_ns: number};
type ModuleStats = Record<"calls" | "casts" | "infos" | "crashes" | "dropped" | "handler_ns", number> & {
    capability: Binary;
    module: Binary;
    errors: [name: string, count: number][];
    handler_times: Times;
};
type Health = {state: Binary};
type Refusal = {reason: Binary; count: number};
type Subject = {subject: Binary; per_s: number};
type Loss = {node: Binary; ago_ms: number; is_back: boolean};
/** Programs can add reports of any other shape. */
type Vitals = {
    losses: Loss[];
    reports: (Record<"sockets" | "joins" | "span_ms" | "opened" | "identified", number> &
        Record<"refused" | "limits", Refusal[]> & {subjects: Subject[]})[];
};
type Finding = Record<"kind" | "level" | "who" | "what" | "remedy" | "node" | "screen", string> & {
    nodes: string[];
    process: Identity | null;
    of_kind: number;
};
type Move = {capability: Binary; from: Binary | null; to: Binary | null; shards: number};
type Line = {number: number; at_ms: number; level: Binary; message: Binary; fields: Binary};
type Reminder = {name: Binary; at_ms: number; every_ms: number; message: Binary};
type Tag = {name: Binary; value: Binary};
type TableRow = {key: Binary; value: Binary; bytes: number; truncated: boolean};
type Wait = {
    capability?: Binary;
    module: Binary | null;
    id: Binary;
    on: Binary;
    on_capability?: Binary;
    on_module: Binary | null;
    on_id: Binary;
    since_ms: number;
};
type Letter = Identity &
    Record<"kind" | "name" | "status" | "reason" | "payload", Binary> & {
        age_ms: number | null;
        attempts: number;
        to: Identity | null;
    };
type Census = Record<"post" | "reminder" | "dead", {count: number; more: boolean; oldest_ms: number}> & {
    counted_ms: number;
    failing: boolean;
    letters: Letter[];
};
type Quarantined = Identity & {signal: Binary; signals: number; remaining_ms: number};

/** Queries that go to every node. */
interface ClusterQueries {
    stats: Stats;
    health: Health;
    vitals: Vitals;
    history: Partial<Record<Measure, number[]>> & {now_ms?: number; at_ms: number[]; span_ms: number[]};
    busy: Busy[];
    crashing: Crashing[];
    crashes: CrashGroup[];
    hot_ids: {window_ms: number; messages: number; most_called: HotId[]; slowest: HotId[]};
    modules: {count: number; modules: ModuleStats[]};
    builds: Record<"version" | "build" | "file", Binary> & {modules: Record<"name" | "build" | "file", Binary>[]};
    find: {processes: (Identity & {alive: boolean})[]; more: boolean; has_store: boolean};
    largest: {processes: (Identity & {bytes: number})[]; seen: number; weighed: number; parts: number};
    waits: {count: number; waits: Wait[]};
    moves: Move[];
    log: Line[];
    letter_counts: {store: Binary; census: Census | null};
    largest_tables: {store: Binary; counted_ms: number; complete: boolean; tables: SizedTable[]};
    quarantined: Quarantined[];
}

type SizedTable = Identity & {table: Binary; rows: number; bytes: number; growing: boolean};

/** Queries that go to one node. */
interface NodeQueries {
    findings: {findings: Finding[]; older: string[]};
    capabilities: {name: Binary; registered_by: Binary[]}[];
    ring: {shards: number; strategy: Binary; disagree: boolean; nodes: {name: Binary; owned: number}[]; owners: Binary};
    leave: {moved: number; nodes: {name: Binary; after: number; gains: number}[]};
    ids: {ids: [module: Binary, id: Binary][]};
    tagged: {matches: [id: Binary, value: unknown][]; next: Binary | null};
    look: {node: Binary; doing: Binary | null; mailbox?: number; max_mailbox?: number};
    show: {
        alive: boolean;
        busy: boolean;
        saved_ms: number;
        state: Binary | null;
        reminders: Reminder[];
        tables?: {name: Binary; count: number}[];
        table_count?: number;
        tags?: Tag[];
        tag_count?: number;
    };
    table: {count: number; rows: TableRow[]; next: Binary | null};
}

/** A screen. refresh returns the nodes' replies, so that the caller can report unresponsive nodes. */
interface View {
    node: HTMLElement;
    refresh(): Promise<Answer<unknown>[]>;
    /** Called when a refresh has failed. Withdraws the claims that a reader would take for current ones. */
    showUnknown?(): void;
}
