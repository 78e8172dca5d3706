/** A table of any length: only the rows that are seen are made. Arrow keys move in it, Enter opens a row. */
import { html, useEffect, useRef, useState } from "./ui.js";

export const ROW_PX = 34;
const SPARE = 10;

/** The first and last row to make. */
export const seen = (top, height, count) => {
  const first = Math.min(count, Math.max(0, Math.floor(top / ROW_PX) - SPARE));
  return [first, Math.min(count, first + Math.ceil(height / ROW_PX) + 2 * SPARE)];
};

/** Where a key leads from row `at`; undefined for other keys. */
export const moved = (key, at, count) => {
  const to = { ArrowDown: at + 1, ArrowUp: at - 1, PageDown: at + 15, PageUp: at - 15, Home: 0, End: count - 1 }[key];
  return to === undefined ? undefined : Math.max(0, Math.min(count - 1, to));
};

const Gap = ({ rows, columns }) =>
  rows > 0 && html`<tr class="gap" aria-hidden="true"><td colspan=${columns} style=${{ height: `${rows * ROW_PX}px` }}></td></tr>`;

/**
 * `columns`: a title, what gives a row's cell, a width for those that do not share what is left, and "minor" for those that
 * phones leave out. `open` is called with a row, and so are `keys` when they are pressed. `empty`: what to say when there is no row.
 */
export const Table = ({ label, columns, rows, open, keys = {}, empty = "" }) => {
  const box = useRef(), [view, setView] = useState([0, 600]), [at, setAt] = useState(0);
  const idOf = (number) => `${label.replaceAll(" ", "-")}-${number}`;
  const look = () => box.current && setView([box.current.scrollTop, box.current.clientHeight]); // none once another page came
  useEffect(() => void look(), []);
  const [first, last] = seen(...view, rows.length), cursor = Math.min(at, rows.length - 1);
  const press = (event) => {
    if (event.target !== box.current || event.ctrlKey || event.metaKey || event.altKey) return; // a link in a row has keys of its own
    const to = moved(event.key, cursor, rows.length), act = event.key === "Enter" ? open : keys[event.key];
    if (rows[cursor]) act?.(rows[cursor]);
    if (to === undefined) return;
    event.preventDefault();
    setAt(to);
    const top = to * ROW_PX, { scrollTop, clientHeight } = box.current;
    if (top < scrollTop) box.current.scrollTop = top;
    else if (top + 2 * ROW_PX > scrollTop + clientHeight) box.current.scrollTop = top + 2 * ROW_PX - clientHeight;
  };
  return html`<div class="rows" ref=${box} onScroll=${look} onKeyDown=${press} tabindex="0" role="grid" aria-label=${label}
      aria-rowcount=${rows.length + 1} aria-activedescendant=${cursor >= first && cursor < last ? idOf(cursor) : undefined}>
    <table role="presentation">
      <thead role="rowgroup"><tr role="row" aria-rowindex="1">${columns.map(([title, , width, rank]) => html`<th role="columnheader" key=${title} class=${rank} style=${{ width }}>${title}</th>`)}</tr></thead>
      <tbody role="rowgroup"><${Gap} rows=${first} columns=${columns.length} />
        ${rows.slice(first, last).map((row, index) => {
          const number = first + index;
          return html`<tr key=${`${row.metadata.namespace}/${row.metadata.name}`} id=${idOf(number)} role="row" aria-rowindex=${number + 2} aria-selected=${number === cursor}
              class=${open ? "opens" : ""} onClick=${() => (setAt(number), open?.(row))}>
            ${columns.map(([title, cell, , rank]) => html`<td role="gridcell" key=${title} class=${rank}>${cell(row)}</td>`)}</tr>`;
        })}
        ${!rows.length && empty && html`<tr class="none" role="row"><td role="gridcell" colspan=${columns.length}>${empty}</td></tr>`}
        <${Gap} rows=${rows.length - last} columns=${columns.length} /></tbody>
    </table></div>`;
};

/** A filter over what `textOf` gives of each row, the rows that it leaves, and what sets its text. `what`: what they are called. */
export const useFilter = (rows, what, textOf) => {
  const [text, setText] = useState("");
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const found = words.length ? rows.filter((row) => words.every((word) => textOf(row).toLowerCase().includes(word))) : rows;
  const field = html`<label class="filter">Filter <input type="search" value=${text} onInput=${(event) => setText(event.target.value)} /></label>
    <span role="status" class="note">${found.length === rows.length ? rows.length : `${found.length} of ${rows.length}`} ${rows.length === 1 ? what.slice(0, -1) : what}</span>`;
  return [field, found, setText];
};
