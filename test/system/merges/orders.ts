import * as v from 'valibot';
import type { Conflict, Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import type { Random } from '../../../src/simulation/index.ts';
import type { Ledger, Place } from './ledger.ts';

type Options = { readonly ledger: Ledger; readonly random: Random; readonly where: () => Place };

const LINES = ['tea', 'cups'];

/** The storm's references. An order gets its lines when it is made, and only its cascade deletes them. */
export function openOrders(ring: Tabring, { ledger, random, where }: Options) {
  const onError = (): void => {};
  const orders = collection(ring, 'orders', {
    row: v.object({ id: v.string(), note: v.string() }),
    onError,
  });
  const lines = collection(ring, 'lines', {
    row: v.object({ id: v.string(), order: v.string() }),
    references: { order: { to: orders, onDelete: 'cascade' } },
    onError,
  });

  function add(): Promise<void> {
    const note = ledger.newToken();
    const id = `order ${note.slice(1, -1)}`;
    return ledger.write(wrote => {
      wrote(`${id}.note`, null, note);
      return ring.transaction(async tx => {
        await orders.in(tx).insert({ id, note });
        for (const line of LINES) await lines.in(tx).insert({ id: `${line} of ${id}`, order: id });
      });
    }, where);
  }

  /** Edits or deletes one of a few orders, so that people often choose the same one. */
  async function change(): Promise<void> {
    const all = await orders.where({}).all();
    if (all.length < 2) return add();
    const { id } = random.pick(all);
    const note = random.next() < 0.4 ? null : ledger.newToken();
    return ledger.write(
      wrote =>
        ring.transaction(async tx => {
          const order = await orders.in(tx).get(id);
          // If the order is gone in a later attempt, the update rejects, and so the edit is not confirmed.
          if (order) wrote(`${id}.note`, order.note, note);
          await (note === null ? orders.in(tx).delete(id) : orders.in(tx).update(id, { note }));
        }),
      where,
    );
  }

  /** The orders, and those that lack lines or have left lines behind without a word in the list. */
  async function audit() {
    await orders.ready();
    await lines.conflicts();
    const [all, allLines] = [await orders.where({}).all(), await lines.where({}).all()];
    const conflicts = await ring.conflicts();
    const isListed = (id: string) => (one: Conflict) => one.key === id && one.code === 'not-found';
    const incomplete = all
      .filter(({ id }) => allLines.filter(({ order }) => order === id).length < LINES.length)
      .filter(({ id }) => !ledger.restoredAlone.has(id));
    const orphans = allLines.filter(
      ({ id, order }) => !all.some(one => one.id === order) && !conflicts.some(isListed(id)),
    );
    const faults = [
      ...incomplete.map(({ id }) => `${id} has lost lines`),
      ...orphans.map(({ id }) => `the line ${id} is an orphan, and not listed`),
    ];
    return { all, faults };
  }

  return { add, change, audit };
}
