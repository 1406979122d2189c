/* Formatting of server values and URL paths. Names and ids are untrusted and may contain any bytes. */

/** The bytes of a binary; docs/reference/http.md defines the JSON forms. @param {Binary} value */
export function bytesOf(value) {
    if (typeof value === "string") return new TextEncoder().encode(value.replace(/^:/, ""));
    return Uint8Array.from(atob(value.$base64), (c) => c.charCodeAt(0));
}

/** @param {number} n */
function hex(n) {
    return n.toString(16).padStart(2, "0").toUpperCase();
}

/** Formats a binary or an atom; nil is "". Characters that would hide or reorder text are escaped.
 * @param {Binary | null | undefined} value */
export function text(value) {
    if (value === null || value === undefined) return "";
    if (typeof value === "string")
        return value.replace(/^:/, "").replace(/[\p{Cc}\p{Bidi_Control}]/gu, (c) => `\\u{${hex(c.charCodeAt(0))}}`);
    return Array.from(bytesOf(value), (byte) =>
        byte > 31 && byte < 127 ? String.fromCharCode(byte) : `\\x${hex(byte)}`,
    ).join("");
}

/** Converts user input to the JSON form of a binary. @param {string} value */
export function typed(value) {
    return value.startsWith(":") ? `:${value}` : value;
}

/* ---- paths ---- */

/** Escapes "." and "..", which browsers remove; see admin_route.h. @param {Binary} value */
function toSegment(value) {
    if (value === "." || value === "..") return `=${value}`;
    return String.fromCharCode(...bytesOf(value)).replace(/[^\w.@~-]/g, (c) => `%${hex(c.charCodeAt(0))}`);
}

/** @param {string} segment of location.hash, which is ASCII @returns {Binary} */
export function fromSegment(segment) {
    try {
        return typed(decodeURIComponent(segment.replace(/^=(\.\.?)$/, "$1")));
    } catch {
        return {
            $base64: btoa(segment.replace(/%([\da-f]{2})/gi, (_, code) => String.fromCharCode(parseInt(code, 16)))),
        };
    }
}

/** @param {Binary[]} values */
export function path(...values) {
    return values.map(toSegment).join("/");
}

/** Returns the URL of a process's screen, also used as its key. @param {Identity} process */
export function linkTo({capability, module, id}) {
    return `#process/${path(capability, module, id)}`;
}

/** Returns the URL of a search for ids that begin with a prefix. @param {Binary} prefix */
export function linkToSearch(prefix) {
    return `#processes/${path(prefix)}`;
}

/** Returns the URL of a search for the processes of a module that have a tag.
 * @param {Omit<Identity, "id">} like @param {Tag} tag */
export function linkToTagged({capability, module}, {name, value}) {
    return `#processes/${path(capability, module, name, value)}`;
}

/** Makes a sentence of a server's message. @param {string} message */
export function sentence(message) {
    return message.replace(/^[a-z]+ /, (word) => word[0].toUpperCase() + word.slice(1)).replace(/\.?$/, ".");
}

/** Joins the first names, and counts the rest. @param {string[]} names */
export function listed(names, max = 8) {
    return names.slice(0, max).join(", ") + (names.length > max ? ` and ${names.length - max} more` : "");
}

export const byName = new Intl.Collator("en", {numeric: true}).compare;

/* ---- numbers; NaN and undefined mean unknown ---- */

const whole = new Intl.NumberFormat("en", {maximumFractionDigits: 0});
const short = new Intl.NumberFormat("en", {maximumSignificantDigits: 3});
const timeOfDay = new Intl.DateTimeFormat("en", {timeStyle: "medium", hourCycle: "h23"});
const day = new Intl.DateTimeFormat("en", {dateStyle: "medium"});
export const NONE = "–";

/** @param {number[]} values */
export function sum(values) {
    const known = values.filter(Number.isFinite);
    return known.length > 0 ? known.reduce((a, b) => a + b) : NaN;
}

/** Returns a quantile of a histogram in ns, or NaN. @param {Times} times @param {number} share */
export function quantile(times, share) {
    let left = share * sum(times.map(([, n]) => n));
    for (const [ns, n] of times.filter(([, n]) => n > 0).sort(([a], [b]) => a - b)) {
        left -= n;
        if (left <= 0) return ns;
    }
    return NaN;
}

export function count(n = NaN) {
    return Number.isFinite(n) ? whole.format(n) : NONE;
}

export function rate(n = NaN) {
    return n < 100 ? short.format(n) : count(n);
}

/** @param {number} n @param {Record<string, number>} units the largest first */
function scaled(n, units) {
    const unit = Object.entries(units).find(([, size]) => n >= size);
    return unit ? `${short.format(n / unit[1])} ${unit[0]}` : count(n);
}

export function duration(ns = NaN) {
    return scaled(ns, {d: 8.64e13, h: 3.6e12, min: 6e10, s: 1e9, ms: 1e6, µs: 1e3, ns: 1});
}

export function millis(ms = NaN) {
    return duration(ms * 1e6);
}

export function bytes(n = NaN) {
    return scaled(n, {GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, B: 1});
}

/** The date and the time of day, for a text that may still be on the screen tomorrow. @param {number} ms Unix time */
export function dated(ms = Date.now()) {
    return `${day.format(ms)}, ${timeOfDay.format(ms)}`;
}

/** The time of day, and the date unless it is today's. @param {number} ms Unix time */
export function timestamp(ms) {
    if (!(new Date(ms).getTime() > 0)) return NONE;
    return day.format(ms) === day.format() ? timeOfDay.format(ms) : dated(ms);
}
