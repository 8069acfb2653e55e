import type { HostedObject, Ref } from '../../../objects/index.ts';
import { growth } from '../shared.ts';
import type { Period } from './what-if.ts';

/** The number of periods in a trace. */
const PERIOD_COUNT = 20;

export interface Trace {
  readonly ref: Ref;
  /** The calls since this tab became the host, oldest period first. */
  readonly periods: readonly Period[];
  readonly epoch: number;
  /** By how much the epoch has grown while this tab was tracing the object. */
  readonly takeovers: number;
}

type Entry = Trace & { readonly calls: HostedObject['calls']; readonly absentCount: number };

/** Records the calls of the objects that this tab hosts, period by period. */
export class Traces {
  #entries = new Map<string, Entry>();

  /** Returns the traces of the hosted objects that may move. */
  record(hosted: readonly HostedObject[]): Trace[] {
    const before = this.#entries;
    const present = hosted
      .filter(({ isPinned }) => !isPinned)
      .map(object => next(before.get(keyOf(object.ref)), object));
    // A mobile object comes and goes, so an entry outlasts its absence for a while.
    const absent = [...before.values()].map(entry => ({
      ...entry,
      absentCount: entry.absentCount + 1,
    }));
    const all = [...absent.filter(({ absentCount }) => absentCount < PERIOD_COUNT), ...present];
    this.#entries = new Map(all.map(entry => [keyOf(entry.ref), entry]));
    return present;
  }

  forget(ref: Ref): void {
    this.#entries.delete(keyOf(ref));
  }
}

export function keyOf({ type, name }: Ref): string {
  return `${type}/${name}`;
}

function next(old: Entry | undefined, { ref, epoch, calls }: HostedObject): Entry {
  const takeovers = old ? old.takeovers + epoch - old.epoch : 0;
  const entry = { ref, epoch, calls: { ...calls }, takeovers, absentCount: 0 };
  if (old?.epoch !== epoch) return { ...entry, periods: [] };
  const counts = Object.entries(calls).map(
    ([peer, count]) => [peer, growth(old.calls[peer] ?? 0, count)] as const,
  );
  const period = Object.fromEntries(counts.filter(([, count]) => count > 0));
  return { ...entry, periods: [...old.periods.slice(1 - PERIOD_COUNT), period] };
}
