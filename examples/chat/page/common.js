/* The functions that the pages of the chat and the agent share. */
import {Socket} from "./phoenix.js";

export const $ = (id) => document.getElementById(id);

/** Creates an element. Strings among its children become text nodes. */
export function element(tag, className, ...children) {
    const created = Object.assign(document.createElement(tag), {className});
    created.append(...children);
    return created;
}

/** The reasons of a process are sentences. Those of the gateway, such as MESH_ETIMEOUT, come with a `message`. */
export const isFromProcess = (error) => !("message" in error);

/** Returns the token, and the node's public port. */
async function logIn(name) {
    const response = await fetch(`login?${new URLSearchParams({name})}`, {method: "POST"});
    if (!response.ok) throw new Error(response.statusText);
    return response.json();
}

/** Logs in, and opens a socket that reconnects by itself. onError gets the failures of later logins. */
export async function connect(name, onError) {
    const session = await logIn(name);
    const params = () => ({token: session.token});
    const socket = new Socket(`ws://${location.hostname}:${session.port}/socket`, {params});
    const renew = async () => Object.assign(session, await logIn(name));
    socket.onClose(() => renew().catch(onError)); // the token may have expired
    socket.connect();
    return {socket, session};
}
