// node json_node.cjs PORT: the contender of json_echo on Node.js, with the package `ws`. It parses each request and prints
// its payload again, without checking its type. It echoes a join.
const { createServer } = require("node:http");
const { WebSocketServer } = require("ws");

const server = createServer((request, response) => {
  const parts = [];
  request.on("data", (part) => parts.push(part));
  request.on("end", () => {
    response.setHeader("Content-Type", "application/json");
    response.end(`${JSON.stringify(JSON.parse(Buffer.concat(parts)))}\n`);
  });
});

new WebSocketServer({ server }).on("connection", (socket) =>
  socket.on("message", (data) => {
    const [join, ref, topic, event, response] = JSON.parse(data);
    if (event === "phx_join") return socket.send(data, { binary: false });
    socket.send(JSON.stringify([join, ref, topic, "phx_reply", { status: "ok", response }]));
  }),
);

server.listen(Number(process.argv[2]), "127.0.0.1", () => console.log("ready"));
