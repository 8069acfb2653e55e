import * as Y from 'yjs';
import { codeOf, hasLeft, isTransient } from '../../kit/errors.ts';
import { asService } from '../../kit/transactions.ts';
import { sleep } from '../../kit/waiting.ts';
import { outbox } from '../../services/collections/index.ts';
import { groupBy, rowsOf, StoredDocument, sum } from './rows.ts';
import type { DocumentRow, StoredUpdate } from './rows.ts';
import type { Space } from './space.ts';

/** A peer looks for work after half of this time, or all of it. The jitter lets one peer go first. */
const PAUSE_MS = 6_000;

/** What one compaction replaces. A transaction can write 4 MiB, and use 16,000 keys. */
const [BYTES_MAX, UPDATE_COUNT_MAX] = [3 * 1_024 * 1_024, 1_000];

/** A whole document is rewritten when a third of it is waste, and at least this much. */
const WASTE_BYTES_MIN = 2_048;

/** Until then, its small updates are merged whenever there are this many. */
const [SMALL_BYTES, SMALL_COUNT] = [64 * 1_024, 100];

const OVERTAKEN = Symbol('another peer has replaced one of the rows');

/**
 * Replaces many updates by one, in every document of a collection. It runs in each peer, because clients have no
 * transactions.
 *
 * A transaction deletes exactly the rows whose content it inserts, and only if all of them still exist. Rows never
 * change, and it reads no range. So it loses nothing, and does not conflict with typing.
 */
export class Compactor {
  readonly #space: Space;
  /** The updates that Yjs cannot read. They stay stored, and providers report them. */
  readonly #unreadable = new Set<string>();

  constructor(space: Space) {
    this.#space = space;
  }

  /** Resolves when the documents are closed. */
  async run(): Promise<void> {
    const { store, rows, environment, closed } = this.#space;
    const report = (error: unknown): void => {
      // The next round repeats the work that had no majority, or no complete copy.
      const isPassing = error === OVERTAKEN || isTransient(error) || codeOf(error) === 'incomplete';
      if (!isPassing && !hasLeft(error) && !closed.aborted) environment.reportError(error);
    };
    for (;;) {
      await sleep(environment, (PAUSE_MS * (1 + environment.random())) / 2, closed);
      if (closed.aborted) return;
      if (outbox(store).state.status !== 'online') continue;
      const all = (await rows.localRows({ signal: closed }).catch(report)) ?? [];
      const pending = new Set(outbox(store).state.pending.map(({ args }) => Object(args).id));
      const committed = all.filter(({ id }) => !pending.has(id));
      for (const [name, own] of groupBy(committed, row => row.document)) {
        if (own.length > 1 || own[0]?.waste) await this.#compact(name, own).catch(report);
      }
    }
  }

  async #compact(name: string, rows: readonly DocumentRow[]): Promise<void> {
    const mark = rows.find(row => row.isDeleted);
    if (mark) {
      // The mark is replaced by itself, so the rows go only if it is committed.
      const left = rows.filter(row => row !== mark).slice(0, UPDATE_COUNT_MAX);
      return left.length > 0 ? this.#replace([mark, ...left], [mark]) : undefined;
    }
    const { updates } = new StoredDocument(rows);
    const readable = updates.filter(({ id }) => !this.#unreadable.has(id));
    const chosen = choose(readable);
    if (chosen.length === 0) return;
    const doc = new Y.Doc({ gc: !rows.some(row => row.keepsDeleted) });
    // Yjs keeps the updates that depend on missing ones, and encodes them too.
    if (!doc.transact(() => chosen.map(update => this.#apply(doc, update)).every(Boolean))) return;
    const merged = rowsOf(this.#space.environment, Y.encodeStateAsUpdate(doc), {
      document: name,
      waste: chosen.length === readable.length ? 0 : sum(chosen, ({ waste }) => waste),
      ...(!doc.gc && { keepsDeleted: true }),
    });
    const replaced = chosen.flatMap(update => update.rows);
    await this.#replace(replaced, merged);
  }

  #apply(doc: Y.Doc, update: StoredUpdate): boolean {
    try {
      Y.applyUpdate(doc, update.bytes());
      return true;
    } catch {
      this.#unreadable.add(update.id); // The next round goes on without it.
      return false;
    }
  }

  #replace(former: readonly DocumentRow[], merged: readonly DocumentRow[]): Promise<void> {
    const { store, rows, closed } = this.#space;
    return asService(store).transaction(
      async tx => {
        const existed = await Promise.all(former.map(({ id }) => rows.in(tx).delete(id)));
        if (existed.includes(false)) tx.abort(OVERTAKEN);
        await Promise.all(merged.map(row => rows.in(tx).insert(row)));
      },
      { signal: closed, priority: 'background' },
    );
  }
}

/** The updates to merge now: all of them, the small ones, or none. */
function choose(updates: readonly StoredUpdate[]): readonly StoredUpdate[] {
  const [size, waste] = [sum(updates, one => one.size), sum(updates, one => one.waste)];
  const fits = size <= BYTES_MAX && updates.length <= UPDATE_COUNT_MAX;
  if (fits && waste >= Math.max(WASTE_BYTES_MIN, size / 3)) return updates;
  const small = updates.filter(one => one.size < SMALL_BYTES).slice(0, UPDATE_COUNT_MAX);
  let total = 0;
  return small.length < SMALL_COUNT ? [] : small.filter(one => (total += one.size) <= BYTES_MAX);
}
