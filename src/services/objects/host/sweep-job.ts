import { sizeOf } from '../../../kit/value-size.ts';
import { KEYS, parseRow, PLACES, type Head, type ReplyCounts } from '../rows.ts';
import { readAll } from '../store/pages.ts';
import type { Tab } from '../tab.ts';
import type { Ref } from '../types.ts';
import { countReplies } from './caller-rows.ts';
import { Job, type Visit } from './turn.ts';

const HOUR_MS = 3_600_000;
const BYTES_MAX = 6 * 2 ** 20;
/** More than a turn can add, so that sweeps keep up. */
const ROWS_PER_TURN = 180;

/** A sweep starts above `countMax` and removes more than it must, so that sweeps are rare. */
const RULES = {
  caller: {
    counter: 'callers',
    countMax: 1_000,
    kept: 800,
    keptBytes: 2 * 2 ** 20,
    ageMs: HOUR_MS,
  },
  id: { counter: 'ids', countMax: 2_500, kept: 2_000, keptBytes: 2 * 2 ** 20, ageMs: 24 * HOUR_MS },
} as const;

type Kind = keyof typeof RULES;
type Old = { readonly kind: Kind; readonly key: string; readonly revision: number };

export function needsSweep({ replies }: Head, nowMs: number): boolean {
  const { callers, ids, bytes, sweptMs } = replies;
  if (callers > RULES.caller.countMax || ids > RULES.id.countMax || bytes > BYTES_MAX) return true;
  return callers + ids > 0 && Math.abs(nowMs - sweptMs) > HOUR_MS;
}

/** Removes old replies. Removing a caller's row raises the floor, which makes forgetting safe. */
export class SweepJob extends Job {
  #old: readonly Old[];
  /** Turns the head's upper bounds into the counts of the rows that stay. */
  readonly #correction: ReplyCounts;

  private constructor(tab: Tab, old: readonly Old[], correction: ReplyCounts) {
    super(tab.ring.id, Infinity, 0);
    this.#old = old;
    this.#correction = correction;
  }

  /** Reads the rows. The object must have no turn meanwhile, or the reads would conflict. */
  static async plan(tab: Tab, ref: Ref, { replies }: Head): Promise<SweepJob> {
    const old: Old[] = [];
    const correction = { callers: -replies.callers, ids: -replies.ids, bytes: -replies.bytes };
    for (const kind of ['caller', 'id'] as const) {
      const { counter, kept, keptBytes, ageMs } = RULES[kind];
      const entries = await readAll(tab.ring, PLACES.object(ref), { prefix: KEYS[kind]('') });
      const rows = entries.map(([key, value]) => {
        const { revision = 0, atMs = 0 } = parseRow(kind, value) ?? {};
        return { key, revision, atMs, size: sizeOf(value) };
      });
      const cutoffMs = tab.time.cutoff(ageMs);
      let bytes = 0;
      rows
        .sort((a, b) => b.revision - a.revision)
        .forEach(({ key, revision, atMs, size }, i) => {
          bytes += size;
          if (i >= kept || bytes > keptBytes || atMs < cutoffMs) {
            old.push({ kind, key, revision });
          } else {
            correction[counter] += 1;
            correction.bytes += size;
          }
        });
    }
    return new SweepJob(tab, old.reverse(), correction);
  }

  async prefetch(): Promise<void> {}

  async step(visit: Visit): Promise<void> {
    const { turn, workspace, ref } = visit;
    visit.needsTransaction = true;
    if (turn.items.length > 0) return;
    visit.admit(this, 'sweep');
    turn.isClosed = true;
    const rows = workspace.tx.partition(PLACES.object(ref));
    const now = this.#old.slice(0, ROWS_PER_TURN);
    const later = this.#old.slice(ROWS_PER_TURN);
    const found = await Promise.all(now.map(({ key }) => rows.get(key)));
    let { floor } = visit.head;
    now.forEach(({ kind, key, revision }, i) => {
      if (parseRow(kind, found[i])?.revision !== revision) return;
      rows.delete(key);
      // A row from a merged network may have a revision that this birth has not reached.
      if (kind === 'caller') floor = Math.max(floor, Math.min(revision, visit.head.revision));
    });
    workspace.change(ref, { head: { floor } });
    visit.callers.forgetAfterCommit();
    turn.effects.push(() => (this.#old = later));
    if (later.length > 0) return;
    countReplies(workspace, ref, this.#correction);
    const sweptMs = workspace.tab.time.now();
    workspace.change(ref, { head: { replies: { ...visit.head.replies, sweptMs } } });
    visit.answer(this, { kind: 'done' });
  }
}
