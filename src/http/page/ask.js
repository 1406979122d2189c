/* Asks the server that this page is from. A token that it wants is kept in this tab. */
import {path, text} from "./values.js";

const PATIENCE_MS = 60000;

export class Refusal extends Error {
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

/** @param {string} token */
export function keepToken(token) {
    sessionStorage.setItem("token", token);
}

/** Has the user enter a token; false if the dialog is closed without one.
 * @param {string} why @returns {Promise<boolean>} */
export function askForToken(why) {
    const dialog = /** @type {HTMLDialogElement} */ (document.getElementById("token"));
    const field = /** @type {HTMLInputElement} */ (dialog.querySelector("input"));
    dialog.querySelector("p")?.replaceChildren(why);
    dialog.returnValue = "";
    dialog.showModal();
    return new Promise((resolve) => {
        dialog.onclose = () => {
            if (dialog.returnValue === "entered") keepToken(field.value);
            field.value = "";
            resolve(dialog.returnValue === "entered");
        };
    });
}

/** @param {"GET" | "POST"} method @param {Binary[]} segments */
async function request(method, ...segments) {
    const token = sessionStorage.getItem("token");
    const headers = {"Content-Type": "application/json", ...(token !== null && {Authorization: `Bearer ${token}`})};
    const response = await fetch(`admin/${path(...segments)}`, {
        method,
        headers,
        signal: AbortSignal.timeout(PATIENCE_MS),
    }).catch(() => {
        throw new Refusal(0, {message: "The server does not answer. What is shown is out of date."});
    });
    if (!response.ok) throw new Refusal(response.status, await response.json().catch(() => ({})));
    return response.json();
}

/** @template {keyof OfOne} Q @param {Q} question @param {Binary[]} args @returns {Promise<OfOne[Q]>} */
export async function ask(question, ...args) {
    return (await request("GET", question, ...args)).value;
}

/** @template {keyof OfAll} Q @param {Q} question @param {Binary[]} args @returns {Promise<Answer<OfAll[Q]>[]>} */
export async function askAll(question, ...args) {
    return (await request("GET", question, ...args)).nodes;
}

/** Asks for the token that may change things, for as long as it is missing.
 * @param {string} action @param {Identity} process @returns {Promise<void>} */
export async function change(action, process) {
    try {
        await request("POST", action, process.capability, process.module, process.id);
    } catch (error) {
        const denied = error instanceof Refusal && error.status === 401;
        if (!denied || !(await askForToken("Changing a process takes the token of --http-token-file."))) throw error;
        await change(action, process);
    }
}

/** The items of all answers, each with its node.
 * @template V, T @param {Answer<V>[]} answers @param {(value: V) => T[]} items */
export function gather(answers, items) {
    return answers.flatMap(({node, value}) =>
        (value === undefined ? [] : items(value)).map((item) => ({...item, node})),
    );
}

/** A sentence about the nodes that have not answered; "" if all have. @param {Answer<unknown>[]} answers */
export function missing(answers) {
    const silent = answers.filter((answer) => answer.message !== undefined);
    const others = silent.length > 1 ? ` and ${silent.length - 1} more` : "";
    return silent.length > 0 ? `No answer from ${silent[0].node}${others}: ${text(silent[0].message)}.` : "";
}
