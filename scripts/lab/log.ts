/** Lines of one source that a failure shows. */
const LINE_COUNT_MAX = 40;
const LINE_CHARS_MAX = 1_000;

/** All logs that a failure could still need. */
const logs = new Set<Log>();

/** The last lines of a tab or a server, for the report of a failure. Each line is reported once. */
export class Log {
  readonly name: string;
  #lines: { readonly source: string; readonly text: string }[] = [];
  #hasEnded = false;

  constructor(name: string) {
    this.name = name;
    logs.add(this);
  }

  /** Takes the lines of all logs of this process. Empty if there are none. */
  static takeAll(): string {
    return Log.take([...logs]);
  }

  /** Takes the lines of these logs. Empty if there are none. */
  static take(chosen: readonly Log[]): string {
    const sections = chosen.filter(log => log.#lines.length > 0);
    return sections
      .flatMap(log => [`${log.name} said:`, ...log.#lines.splice(0).map(({ text }) => `  ${text}`)])
      .join('\n');
  }

  /** Leaves the tabs and servers that have ended out of later reports of `takeAll`. */
  static forgetEnded(): void {
    for (const log of logs) if (log.#hasEnded) logs.delete(log);
  }

  /** Each source has its own limit, so that a talkative one does not displace the others. */
  note(line: string, source = ''): void {
    const time = new Date().toISOString().slice(11, -1);
    const text = line.length > LINE_CHARS_MAX ? `${line.slice(0, LINE_CHARS_MAX)}…` : line;
    this.#lines.push({ source, text: `${time} ${text}` });
    const own = this.#lines.filter(each => each.source === source);
    if (own.length > LINE_COUNT_MAX) this.#lines = this.#lines.filter(each => each !== own[0]);
  }

  /** Notes how the tab or server has ended. */
  end(how: string): void {
    // Otherwise the end of a lab would report again every tab that its failure has just reported.
    if (this.#lines.length > 0) this.note(how);
    this.#hasEnded = true;
  }
}

/** The same error, whose message, and the stack that repeats it, goes on with what else is known. */
export function explained(error: unknown, more: string): Error {
  if (!(error instanceof Error)) return new Error(`${String(error)}\n${more}`);
  const { message, stack } = error;
  // The message of a DOMException has only a getter.
  Object.defineProperty(error, 'message', { value: `${message}\n${more}`, writable: true });
  if (stack !== undefined) error.stack = stack.replace(message, () => error.message);
  return error;
}
