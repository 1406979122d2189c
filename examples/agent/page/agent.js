/* The page of the agent. The reply to each join has the newest turns, and events then update them. outbox.js sends the
 * questions. The text of users and of the model enters the page only as text nodes.
 * common.js, outbox.js, phoenix.js and chat.css are in ../../chat/page. */
import {$, connect, element} from "./common.js";
import {Outbox} from "./outbox.js";

const id = new URLSearchParams(location.search).get("conversation") || "main";
const NO_TURN = {question: ""};
const ENDINGS = new Map([
    ["cancelled", "Stopped."],
    ["empty", "The model has sent an empty answer."],
    ["incomplete", "The server has not completed the answer."],
    ["length", "The answer has reached the model's limit."],
    ["status 401", "The server has refused the key (status 401)."],
    ["status 404", "The server knows no such URL or model (status 404)."],
]);

const isOnline = () => $("status").className === "online";
const outbox = new Outbox(`agent:${id}`, $("outbox"), (asked) => (isOnline() ? channel.push("ask", asked) : null));

let channel;
let lastEndedId;

/* ---- Rendering ---- */

const paragraph = (className, text) => Object.assign(element("p", className, text), {dir: "auto"});

function renderTurn({question, answer, ending = "stop"}) {
    const reply = element("article", "", paragraph("text answer", answer));
    const note = ENDINGS.get(ending) ?? `No complete answer (${ending}).`;
    if (ending !== "stop") reply.append(element("p", ending === "cancelled" ? "ending cancelled" : "ending", note));
    return element("div", "", element("article", "mine", paragraph("text", question)), reply);
}

function showControls() {
    const isAnswering = $("current").hasChildNodes();
    if (!isAnswering && document.activeElement === $("stop")) $("question").focus();
    Object.assign($("send"), {hidden: isAnswering, disabled: isAnswering || !isOnline()});
    Object.assign($("stop"), {hidden: !isAnswering, disabled: !isOnline()});
}

function showStatus(state, text) {
    Object.assign($("status"), {className: state, textContent: text});
    showControls();
}

function showCurrent({id, question, answer}) {
    outbox.remove(id);
    $("current").replaceChildren(...(question ? [renderTurn({question, answer})] : []));
    showControls();
}

function showEnded(turn) {
    lastEndedId = turn.id;
    outbox.remove(turn.id);
    $("history").append(renderTurn(turn));
    showCurrent(NO_TURN);
}

/** If the history continues the turns on the page, they stay, so a reader keeps the place. */
function showConversation({history, current}) {
    const known = history.findLastIndex((turn) => turn.id === lastEndedId) + 1;
    $("notice").textContent = "";
    if (known === 0) $("history").replaceChildren();
    for (const turn of history.slice(known)) showEnded(turn);
    showCurrent(current);
    showStatus("online", "Connected");
    outbox.send();
}

function showReconnecting(error) {
    showStatus("waiting", "Reconnecting…");
    if (error?.message) $("notice").textContent = error.message;
}

function showModel({model, isStandIn}) {
    const textContent = isStandIn ? "A stand-in sends canned answers. There is no model." : `Model: ${model}`;
    Object.assign($("model"), {textContent, className: isStandIn ? "stand-in" : "", hidden: false});
}

/* ---- The conversation ---- */

function join({socket, session}) {
    showModel(session);
    channel = socket.channel(`agent:Agent:${id}`);
    channel.on("started", showCurrent);
    channel.on("token", ({content}) => $("current").querySelector(".answer").append(content));
    channel.on("ended", showEnded);
    channel.onError(showReconnecting);
    channel.onClose(() => showStatus("excluded", "Disconnected. Reload the page."));
    channel
        .join()
        .receive("ok", showConversation)
        .receive("error", showReconnecting)
        .receive("timeout", showReconnecting);
}

function stop() {
    const show = (text) => $("notice").replaceChildren(text);
    channel
        .push("stop", {})
        .receive("ok", () => show(""))
        .receive("error", (error) => show(error.message ?? error.reason))
        .receive("timeout", () => show("The agent has not confirmed that."));
}

/* ---- Input ---- */

$("say").onsubmit = (event) => {
    event.preventDefault();
    const value = $("question").value.trim();
    if (value) outbox.add(value);
    $("question").value = "";
    $("question").focus();
    $("notice").textContent = "";
    document.querySelector("main").scrollTop = 0; // the newest line, since the column is reversed
};
$("stop").onclick = stop;
$("new").onclick = () => location.assign(`?conversation=${Date.now().toString(36)}`);
document.onkeydown = ({key, isComposing}) => {
    if (key === "Escape" && !isComposing && !$("stop").hidden) $("stop").click();
};

connect("guest", showReconnecting)
    .then(join)
    .catch((error) => showStatus("excluded", `Cannot log in: ${error.message}`));
