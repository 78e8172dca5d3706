/** The lines of several logs, as they come. */
export const LINES_MAX = 5000;

export const noLines = () => ({ lines: [], rests: new Map(), dropped: 0, count: 0 });

/** Adds what `source` said. Half a line waits for its end, and the oldest lines go first. */
export const addText = (log, source, text) => {
  const parts = ((log.rests.get(source) ?? "") + text).split("\n");
  log.rests.set(source, parts.pop());
  for (const part of parts) log.lines.push({ number: log.count++, source, text: part });
  const excess = log.lines.length - LINES_MAX;
  if (excess > 0) log.lines.splice(0, excess), (log.dropped += excess);
  return log;
};

/** What is known of `source` is about to come again. */
export const forget = (log, source) => {
  log.rests.delete(source);
  log.lines = log.lines.filter((line) => line.source !== source);
  return log;
};

/** `source` has ended, and its last line with it. */
export const endText = (log, source) => (log.rests.get(source) ? addText(log, source, "\n") : log);
