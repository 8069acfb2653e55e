import type { Log } from './log.ts';

/**
 * A script that passes a line to `print` for each trace entry, status and problem of every ring in a page. It watches
 * `dispatchEvent`, so it sees the rings of any page and release, also while they join.
 */
export function recordRings(print = 'console.debug.bind(console)'): string {
  return `{
    const [print, numbers, { dispatchEvent }] = [${print}, new WeakMap(), EventTarget.prototype];
    let count = 0;
    const describe = ({ type, entry, status, error }) =>
      type === 'trace' ? entry?.text
      : type === 'statuschange' ? status && 'status: ' + status
      : type === 'problem' ? error && 'problem: ' + error.code + ': ' + error.message
      : undefined;
    const idOf = ring => {
      try {
        return ring.id?.slice(0, 6) ?? 'client';
      } catch {
        return 'newcomer'; // A ring that joins has no id at first.
      }
    };
    EventTarget.prototype.dispatchEvent = function (event) {
      const text = this && event && !(this instanceof Node) && describe(event);
      if (text) {
        if (!numbers.has(this)) numbers.set(this, ++count);
        print('ring ' + numbers.get(this) + ' as ' + idOf(this) + ': ' + text);
      }
      return dispatchEvent.call(this, event);
    };
  }`;
}

/** Notes a line of a page's console. Each ring of the page is a source of its own. */
export function noteConsole(log: Log, level: string, text: string): void {
  const ring = /^ring \d+(?= as )/.exec(text)?.[0];
  log.note(ring === undefined ? `${level}: ${text}` : text, ring);
}
