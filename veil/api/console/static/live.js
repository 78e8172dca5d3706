/** Everything that a tab follows comes over one connection: a browser gives a host six, for all its tabs together. */
import { ask, openSocket, SILENT } from "./session.js";

const FIRST_MS = 500, MOST_MS = 15_000;
const followed = new Map();
let socket = null, pause = FIRST_MS, count = 0;

const send = (question) => socket?.readyState === WebSocket.OPEN && socket.send(JSON.stringify(question));

const connect = () => {
  socket = openSocket("/live", "veil.live");
  socket.onopen = () => {
    pause = FIRST_MS;
    for (const [name, { path }] of followed) send({ [name]: path });
  };
  socket.onmessage = ({ data }) => {
    const [name, ...lines] = data.split("\n");
    followed.get(name)?.told(lines.map((line) => JSON.parse(line)));
  };
  socket.onclose = async () => {
    for (const { told } of followed.values()) told([{ type: "AWAY", message: SILENT }]);
    const isOver = await ask("/about").then(() => false, ({ status }) => status === 401);
    if (isOver) return (socket = null), dispatchEvent(new Event("veil-session-over"));
    setTimeout(connect, pause * (0.5 + Math.random()));
    pause = Math.min(2 * pause, MOST_MS);
  };
};

addEventListener("veil-session-begun", () => followed.size && !socket && connect());

/** Gives `told` the lines of a watch or a log at `path`. What it gives back ends that. */
export const follow = (path, told) => {
  const name = String(++count);
  followed.set(name, { path, told });
  socket ? send({ [name]: path }) : connect();
  return () => {
    followed.delete(name);
    send({ [name]: "" });
  };
};
