/* Client for the /admin/ API of the server that serves this page. The access token is kept in sessionStorage. */
import {path, text} from "./values.js";

const TIMEOUT_MS = 60000;

/** The answer of the token dialog that was opened last. @type {Promise<string | null>} */
let openPrompt;

export class ApiError extends Error {
    /** @param {number} status @param {{error?: string, message?: string}} answer */
    constructor(status, answer) {
        super(answer.message ?? `the server answered with status ${status}`);
        this.status = status;
        this.code = answer.error;
    }
}

/** @param {unknown} error */
export function messageOf(error) {
    return error instanceof Error ? error.message : String(error);
}

/** Whether the server wants a token, or another one. @param {unknown} error */
export function isDenied(error) {
    return error instanceof ApiError && error.status === 401;
}

/** @param {string} token */
export function storeToken(token) {
    sessionStorage.setItem("token", token);
}

/** Prompts for a token. Resolves to null if the dialog is cancelled. A prompt that is already open keeps its text, and
 * answers both callers.
 * @param {string} why @returns {Promise<string | null>} */
export function promptForToken(why) {
    const dialog = /** @type {HTMLDialogElement} */ (document.getElementById("token"));
    const field = /** @type {HTMLInputElement} */ (dialog.querySelector("input"));
    if (!dialog.open) {
        dialog.querySelector("p")?.replaceChildren(why);
        dialog.returnValue = "";
        dialog.showModal();
        openPrompt = new Promise((resolve) => {
            dialog.onclose = () => {
                resolve(dialog.returnValue === "entered" ? field.value : null);
                field.value = "";
            };
        });
    }
    return openPrompt;
}

/** @param {"GET" | "POST"} method @param {Binary[]} segments */
async function request(method, segments, token = sessionStorage.getItem("token")) {
    const headers = {"Content-Type": "application/json", ...(token !== null && {Authorization: `Bearer ${token}`})};
    const response = await fetch(`admin/${path(...segments)}`, {
        method,
        headers,
        signal: AbortSignal.timeout(TIMEOUT_MS),
    }).catch(() => {
        const doubt = method === "POST" ? ", so the outcome is unknown" : "";
        throw new ApiError(0, {message: `the server is not responding${doubt}`});
    });
    if (!response.ok) throw new ApiError(response.status, await response.json().catch(() => ({})));
    return response.json();
}

/** @template {keyof NodeQueries} Q @param {Q} name @param {Binary[]} args @returns {Promise<NodeQueries[Q]>} */
export async function queryOne(name, ...args) {
    return (await request("GET", [name, ...args])).value;
}

/** @template {keyof ClusterQueries} Q @param {Q} name @param {Binary[]} args
 * @returns {Promise<Answer<ClusterQueries[Q]>[]>} */
export async function queryAll(name, ...args) {
    return (await request("GET", [name, ...args])).nodes;
}

/** Performs an operator action, prompting for the write token until it is accepted. A typed token replaces the stored
 * one only then, so that a typo does not end the right to read. Resolves to null if the prompt is cancelled.
 * @param {string} action @param {Identity} process @returns {Promise<{existed?: boolean} | null>} */
export async function change(action, {capability, module, id}) {
    /** @type {string | null | undefined} */
    let typedToken;
    while (typedToken !== null) {
        try {
            const {value} = await request("POST", [action, capability, module, id], typedToken);
            if (typedToken) storeToken(typedToken);
            return value;
        } catch (error) {
            // Only a request with an accepted token reaches a node, and can get one of its errors.
            if (typedToken && error instanceof ApiError && error.code?.startsWith("MESH_")) storeToken(typedToken);
            if (!isDenied(error)) throw error;
        }
        const refusal = typedToken ? "The token was not accepted. " : "";
        typedToken = await promptForToken(`${refusal}Changing a process requires the token of --http-token-file.`);
    }
    return null;
}

/** Flattens the items of all replies and tags each with its node.
 * @template V, T @param {Answer<V>[]} answers @param {(value: V) => T[]} items */
export function gather(answers, items) {
    return answers.flatMap(({node, value}) =>
        (value === undefined ? [] : items(value)).map((item) => ({...item, node})),
    );
}

/** Whether a node's version lacks the query. @param {Answer<unknown>} answer */
export function isUnsupported(answer) {
    return answer.error === "MESH_EINVAL";
}

/** Describes the nodes that did not reply, or returns "". @param {Answer<unknown>[]} answers */
export function describeFailures(answers) {
    const silent = answers.filter((answer) => answer.message !== undefined);
    const others = silent.length > 1 ? ` and ${silent.length - 1} more` : "";
    return silent.length > 0 ? `No answer from ${silent[0].node}${others}: ${text(silent[0].message)}.` : "";
}
