/* Connects a page to a process, and shows the state of the connection and any refusal at the end of the page.
 *
 * The page's address selects the user and the process: ?user=ada&id=main. The node believes any name, which is only
 * for development. In production, connect to the public port with a token that your application has signed:
 * new Socket("wss://example.com/socket", {params: () => ({token})}), and renew it in socket.onClose. */
import {Socket} from "./phoenix.js";

const query = new URLSearchParams(location.search);
export const user = query.get("user") || `guest-${Math.floor(Math.random() * 1000)}`;
export const id = query.get("id") || "main";

const socket = new Socket(`${location.origin.replace("http", "ws")}/socket`, {params: {subject: user}});
socket.connect();

const status = document.body.appendChild(document.createElement("footer"));
status.role = "status";

function showStatus(className, textContent) {
    Object.assign(status, {className, textContent});
}

const showOnline = () => showStatus("", `Connected to ${id} as ${user}`);
const showError = (error) => showStatus("error", error.message ?? error.reason ?? JSON.stringify(error));
const showTimeout = () => showStatus("error", "The node has not answered.");

/**
 * Joins a process of "CAPABILITY:MODULE", by default the one that the page's address selects. A page may join several.
 * onJoin gets the reply to the join, and to each rejoin.
 * The result has on(event, callback) and push(method, payload), which returns a Phoenix push. The payload is an
 * object: the fields of a struct, or {value: x} for any other argument.
 */
export function join(module, onJoin, processId = id) {
    const channel = socket.channel(`${module}:${processId}`);
    const report = (push) => push.receive("ok", showOnline).receive("error", showError).receive("timeout", showTimeout);
    channel.onError(() => showStatus("error", "Reconnecting…"));
    report(channel.join()).receive("ok", onJoin);
    return {
        on: (event, callback) => channel.on(event, callback),
        push: (method, payload = {}) => report(channel.push(method, payload)),
    };
}
