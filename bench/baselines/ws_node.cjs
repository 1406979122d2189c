// node ws_node.cjs PORT: the contender of ws_fanout on Node.js, with the package `ws`. It echoes each message, except one
// that asks for an event. It encodes each event once.
const { WebSocketServer } = require("ws");

const text = "The quick brown fox jumps over the lazy dog, and back";
const server = new WebSocketServer({ host: "127.0.0.1", port: Number(process.argv[2]) }, () => console.log("ready"));
let n = 1000000;

server.on("connection", (socket) =>
  socket.on("message", (data) => {
    const [, , topic, event] = JSON.parse(data);
    if (event !== "tick") return socket.send(data, { binary: false });
    const tick = Buffer.from(JSON.stringify([null, null, topic, "tick", { n: n++, text }]));
    for (const client of server.clients) client.send(tick, { binary: false });
  }),
);
