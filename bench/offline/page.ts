import { createElement, useLayoutEffect, type ReactNode } from 'react';
import { createRoot } from 'react-dom/client';
import * as v from 'valibot';
import { collection, outbox, type Collection } from '../../src/services/collections/index.ts';
import { Tabring } from '../../src/index.ts';
import { useRows } from '../../src/react/index.ts';

const ROW = v.object({ id: v.number(), day: v.number(), text: v.string(), cents: v.number() });
type Row = v.InferOutput<typeof ROW>;

/** One edit: the time until React has drawn it, and whether that was before the next frame. */
export type Edit = { readonly ms: number; readonly isInFrame: boolean };

let expenses: Collection<Row>;
let ring: Tabring;
let onDrawn: (rows: readonly Row[]) => void = () => {};

function List(): ReactNode {
  const { rows } = useRows(expenses.where({}).orderBy('day', { reverse: true }));
  useLayoutEffect(() => onDrawn(rows));
  return rows.map(({ id, text }) => createElement('p', { key: id }, text));
}

function untilDrawn(isShown: (rows: readonly Row[]) => boolean): Promise<number> {
  return new Promise(
    resolve => (onDrawn = rows => void (isShown(rows) && resolve(performance.now()))),
  );
}

const bench = {
  /** Resolves to the times from the call of `join` to its result, and to the first page of rows. */
  async open(
    signaling: string,
    { isFirst = false } = {},
  ): Promise<{ joinMs: number; pageMs: number }> {
    const startMs = performance.now();
    ring = await Tabring.join({ network: 'bench', signaling });
    const joinMs = performance.now() - startMs;
    expenses = collection(ring, 'expenses', { row: ROW, indexes: { day: ['day'] }, offline: true });
    const drawn = untilDrawn(rows => isFirst || rows.length === 50);
    createRoot(document.querySelector('main')!).render(createElement(List));
    return { joinMs, pageMs: (await drawn) - startMs };
  },

  async fill(count: number): Promise<void> {
    const rows = Array.from({ length: count }, (_, id) => ({
      id,
      day: id,
      text: `Expense number ${id} of the household`,
      cents: id,
    }));
    await expenses.insertAll(rows, { priority: 'normal' });
    while ((await expenses.localRows()).length < count) await outbox(ring).flush();
    await outbox(ring).flush();
  },

  /** Each edit begins right after a frame, as an input event does before the next one. */
  async edit(kind: 'patch' | 'insert', id: number): Promise<Edit> {
    await new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve)));
    const text = `${kind} ${performance.now()}`;
    let isDrawn = false;
    const drawn = untilDrawn(rows => (isDrawn ||= rows.some(row => row.text === text)));
    const frame = new Promise<boolean>(resolve => requestAnimationFrame(() => resolve(isDrawn)));
    const startMs = performance.now();
    await (kind === 'patch'
      ? expenses.update(id, { text })
      : expenses.insert({ id, day: id, text, cents: 0 }));
    return { ms: (await drawn) - startMs, isInFrame: await frame };
  },
};

declare global {
  interface Window {
    offlineBench: typeof bench;
  }
}

window.offlineBench = bench;
