import { Tabring } from '../../../src/index.ts';
import { collection, outbox, type Collection } from '../../../src/services/collections/index.ts';
import { IS_FILLING, List, SERVER, SHOWN_COUNT, type Club, type Expense } from './club.ts';

const FILL_MS = 30 * 60_000;

const indexes = { byDate: ['at'], byPerson: ['who', 'at'] } as const;

function show(ring: Tabring, list: List): Collection<Expense> {
  const expenses = collection<Expense>(ring, 'expenses', { indexes, offline: true });
  expenses
    .where({})
    .orderBy('at', { reverse: true })
    .observe(rows => list.draw(rows), { size: SHOWN_COUNT, optimistic: true });
  return expenses;
}

async function open(): Promise<Club> {
  const ring = await Tabring.join({
    network: 'club',
    secret: 'the secret of this benchmark',
    signaling: `http://${SERVER}/signaling`,
    vault: true,
  });
  const list = new List();
  let expenses = IS_FILLING ? collection<Expense>(ring, 'expenses', { indexes }) : show(ring, list);
  return {
    untilShown: list.untilShown,
    async fill(rows) {
      await expenses.insertAll(rows, { timeoutMs: FILL_MS });
      expenses = show(ring, list);
    },
    async add(row) {
      await expenses.insert(row);
      await outbox(ring).flush();
    },
  };
}

window.club = open();
