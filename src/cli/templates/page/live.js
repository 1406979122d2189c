/* Connects a page to a process, and shows the state of the connection and any refusal at the end of the page.
 *
 * The page's address selects the user and the process: ?user=ada&id=main. The node believes any name, which is only
 * for development. In production, connect to the public port with a token that your application has signed:
 * new Socket("wss://example.com/socket", {params: () => ({token})}), and renew it in socket.onClose. */
import {Socket} from "./phoenix.js";

const REFUSAL_SHOWN_MS = 8000;
const OFFLINE = "There is no connection to the node. Trying again…";
const UNCONFIRMED = "The last action is not confirmed. It may or may not have counted.";

const query = new URLSearchParams(location.search);
export const user = query.get("user") || `guest-${Math.floor(Math.random() * 1000)}`;
export const id = query.get("id") || "main";

/* ---- The footer: a line for the socket, one for each join, and one for the last push ---- */

const footer = Object.assign(document.body.appendChild(document.createElement("footer")), {role: "status"});
const socketLine = footer.appendChild(document.createElement("p"));
const pushLine = footer.appendChild(document.createElement("p"));
let pushTimer;

const show = (line, textContent, className = "error") => Object.assign(line, {textContent, className});

function showPush(text, isRefusal = false) {
    clearTimeout(pushTimer);
    show(pushLine, text);
    if (isRefusal) pushTimer = setTimeout(() => showPush(""), REFUSAL_SHOWN_MS); // its reason may cease to hold
}

/** The errors of the gateway, such as a timeout, have a `message`. The refusals of a process have none. */
function explain(error) {
    if (error.message) return `The node reports an error: ${error.message}.`;
    if (error.reason === "bad_argument") return `The value does not fit: ${error.detail}.`;
    if (error.reason === "unknown_method") return "The process has no such method for browsers.";
    return typeof error.reason === "string" ? error.reason : JSON.stringify(error);
}

/* ---- The socket ---- */

const params = {subject: user};
const socket = new Socket(`${location.origin.replace("http", "ws")}/socket`, {params});

/** A browser does not tell why a socket was refused, so this asks with a plain request, which gets the same refusal. */
async function explainClose() {
    const response = await fetch(`/socket/websocket?${new URLSearchParams(params)}`);
    if (response.status === 426 || response.status === 503) return OFFLINE; // it would accept a socket, now or soon
    return `The node refuses this page: ${(await response.json()).message}. Trying again…`;
}

socket.onClose(async () => {
    if (!socketLine.textContent) show(socketLine, OFFLINE);
    const text = await explainClose().catch(() => OFFLINE);
    if (!socket.isConnected()) show(socketLine, text);
});
socket.connect();

/**
 * Joins a process of "CAPABILITY:MODULE", by default the one that the page's address selects. A page may join several.
 * onJoin gets the reply to the join, and to each rejoin.
 * The result has on(event, callback) and push(method, payload), which returns a Phoenix push. The payload is an
 * object: the fields of a struct, or {value: x} for any other argument. A push is not repeated, since it might then
 * count twice; Mesh's examples/chat shows how an id makes that safe.
 */
export function join(module, onJoin, processId = id) {
    const channel = socket.channel(`${module}:${processId}`);
    const line = footer.insertBefore(document.createElement("p"), pushLine);
    const showJoin = (text, className) => {
        if (socket.isConnected()) show(socketLine, "");
        show(line, socket.isConnected() ? text : "", className);
    };
    channel.onError(() => showJoin(`The page has lost ${processId}. Joining again…`));
    channel.onClose(() => showJoin(`The process ${processId} has ejected this page. Reload it to join again.`));
    channel
        .join()
        .receive("ok", () => showJoin(`Connected to ${processId} as ${user}`, ""))
        .receive("ok", onJoin)
        .receive("error", (error) => showJoin(`Cannot join ${processId}. ${explain(error)}`))
        .receive("timeout", () => showJoin(`The process ${processId} has not answered. Joining again…`));

    const push = (method, payload = {}) =>
        channel
            .push(method, payload)
            .receive("ok", () => showPush(""))
            .receive("error", (error) => showPush(explain(error), !error.message))
            .receive("timeout", () => showPush(UNCONFIRMED));
    return {on: (event, callback) => channel.on(event, callback), push};
}
