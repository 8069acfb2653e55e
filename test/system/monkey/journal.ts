import type { TabListener } from './drivers.ts';

const now = (): string => new Date().toISOString().slice(11, 23);

/** What the monkey has done, and what the pages have reported. Times are UTC. */
export class Journal {
  readonly events: string[] = [];
  /** The console of each tab, including closed ones. */
  readonly logs = new Map<string, Set<string>>();
  /** The names of the rows that must exist. */
  readonly known = new Set<string>();
  readonly faults: string[] = [];
  readonly counts = {
    events: 0,
    devices: 0,
    wakings: 0,
    backs: 0,
    restored: 0,
    dialogs: 0,
    confirmed: 0,
    rejected: 0,
  };

  note(text: string): void {
    this.events.push(`${now()} ${text}`);
  }

  listenTo(tab: string): TabListener {
    const log = new Set<string>();
    this.logs.set(tab, log);
    return {
      onConsole: line => {
        // Chromium repeats the console of a page that it restores from the cache.
        if (log.has(line)) return;
        log.add(line);
        const [, kind, text = ''] = /^\S+ (\w+) (.*)/s.exec(line) ?? [];
        if (kind === 'confirmed') this.known.add(text);
        if (kind === 'fault') this.faults.push(`${tab} at ${line}`);
        if (kind === 'confirmed' || kind === 'rejected' || kind === 'restored') this.counts[kind]++;
      },
      onDialog: () => {
        this.counts.dialogs++;
        log.add(`${now()} dialog`);
      },
    };
  }
}
