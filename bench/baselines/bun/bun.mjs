// bun bun.mjs PORT: the contender of ws_pushes, on Bun's own publish and subscribe. It answers each push.
const text = "The quick brown fox jumps over the lazy dog, and back";
let n = 1000000;

const server = globalThis.Bun.serve({
  hostname: "127.0.0.1",
  port: Number(process.argv[2]),
  fetch: (request) => void server.upgrade(request),
  websocket: {
    message(socket, data) {
      const [join, ref, topic, event] = JSON.parse(data);
      if (event === "phx_join") socket.subscribe(topic);
      else server.publish(topic, JSON.stringify([null, null, topic, "tick", { n: n++, text }]));
      socket.send(JSON.stringify([join, ref, topic, "phx_reply", { status: "ok", response: {} }]));
    },
  },
});
console.log("ready");
