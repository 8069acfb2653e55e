import { Tabring } from '../../../src/index.ts';
import { collection, outbox } from '../../../src/services/collections/index.ts';
import { List, SERVER, SHOWN_COUNT, type Club, type Expense } from './club.ts';

const FILL_MS = 30 * 60_000;

async function open(): Promise<Club> {
  const ring = await Tabring.join({
    network: 'club',
    secret: 'the secret of this benchmark',
    signaling: `http://${SERVER}/signaling`,
    vault: true,
  });
  const indexes = { byDate: ['at'], byPerson: ['who', 'at'] } as const;
  const expenses = collection<Expense>(ring, 'expenses', { indexes, offline: true });
  const list = new List();
  expenses
    .where({})
    .orderBy('at', { reverse: true })
    .observe(rows => list.draw(rows), { size: SHOWN_COUNT, optimistic: true });
  return {
    untilShown: list.untilShown,
    fill: async rows => void (await expenses.insertAll(rows, { timeoutMs: FILL_MS })),
    async add(row) {
      await expenses.insert(row);
      await outbox(ring).flush();
    },
  };
}

window.club = open();
