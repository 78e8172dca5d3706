import { addText, noLines } from "../lines.js";
import { openSocket } from "../session.js";
import { Command, html, useEffect, useRef, useState } from "../ui.js";
import { useEnd } from "./logs.js";

const PROTOCOL = "v5.channel.k8s.io", IN = 0, ERROR = 3;
const PROMPT = "$ ";

/** A shell without a terminal: a line in, lines out. Programs that draw on the screen need `veil exec -it`. */
export const Shell = ({ rest: [namespace, name] }) => {
  const [, draw] = useState(0), output = useRef(noLines()), socket = useRef(), [box, look] = useEnd(), [ended, setEnded] = useState(""), [open, setOpen] = useState(false);
  useEffect(() => {
    const query = "command=sh&stdin=true&stdout=true&stderr=true", decoder = new TextDecoder();
    const one = (socket.current = openSocket(`/api/v1/namespaces/${namespace}/pods/${name}/exec?${query}`, PROTOCOL));
    one.binaryType = "arraybuffer";
    one.onopen = () => setOpen(true);
    one.onmessage = ({ data }) => {
      const bytes = new Uint8Array(data), text = decoder.decode(bytes.subarray(1), { stream: bytes[0] !== ERROR });
      if (bytes[0] === ERROR) setEnded(JSON.parse(text).message ?? "the shell has ended");
      else addText(output.current, name, text), draw((count) => count + 1);
    };
    one.onclose = () => setEnded((before) => before || (one.readyState && "the connection has ended"));
    return () => ((one.onclose = null), one.close());
  }, [namespace, name]);
  const say = (event) => {
    event.preventDefault();
    if (!open) return;
    const field = event.target.elements.line, bytes = new TextEncoder().encode(`${field.value}\n`);
    addText(output.current, name, `${PROMPT}${field.value}\n`);
    socket.current.send(new Uint8Array([IN, ...bytes]));
    field.value = "";
    draw((count) => count + 1);
  };
  const { lines, rests } = output.current;
  return html`<h1>Shell in ${namespace}/${name}</h1>
    <p class="note">${open ? "Each line is run by sh in the container." : "Connecting…"} Full-screen programs need a terminal: see below.</p>
    <div class="text" ref=${box} onScroll=${look} tabindex="0" role="log" aria-label="Output">${lines.map(({ number, text }) => html`<div key=${number} class=${text.startsWith(PROMPT) ? "typed" : ""}>${text}</div>`)}${rests.get(name)}</div>
    ${ended ? html`<p role="alert">${ended}</p>` : html`<form class="say" onSubmit=${say}><input name="line" aria-label="Command" placeholder="ls -l" autocomplete="off" spellcheck=${false} autofocus /><button class="main" disabled=${!open}>Run</button></form>`}
    <${Command}>veil exec -it ${name} -n ${namespace} -- sh<//>`;
};
