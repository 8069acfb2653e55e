import * as v from 'valibot';
import { RingOutbox } from '../../../../src/services/collections/elements/index.ts';
import {
  actions,
  collection,
  outbox,
  RowsSource,
} from '../../../../src/services/collections/index.ts';
import { Tabring, type Role } from '../../../../src/index.ts';
import type {} from './ring.ts';

/** A household's expenses and seats. The address has `network`, `signaling` and `role`. */
async function openHousehold() {
  const query = new URLSearchParams(location.search);
  const ring = await Tabring.join({
    network: query.get('network') ?? 'household',
    signaling: query.get('signaling') ?? undefined,
    role: (query.get('role') ?? 'member') as Role,
  });
  const expenses = collection(ring, 'expenses', {
    row: v.object({ id: v.string() }),
    offline: true,
  });
  const seats = collection(ring, 'seats', {
    row: v.object({ id: v.number(), name: v.string() }),
    offline: true,
  });
  const budget = actions(ring, 'budget', {
    async book(tx, { seat, name }: { seat: number; name: string }) {
      if (await seats.in(tx).get(seat)) throw new Error('taken');
      await seats.in(tx).insert({ id: seat, name });
    },
  });
  const source = new RowsSource(expenses.where({}));
  source.listen(() => {
    const items = source.state.rows.map(({ id }) =>
      Object.assign(document.createElement('li'), { textContent: id }),
    );
    document.querySelector('ul')?.replaceChildren(...items);
  });
  document.body.append(Object.assign(new RingOutbox(), { ring }));
  return { ring, expenses, seats, budget, source, outbox: outbox(ring) };
}

declare global {
  interface Window {
    household: Awaited<ReturnType<typeof openHousehold>>;
  }
}

Object.assign(window, { Tabring, household: await openHousehold() });
