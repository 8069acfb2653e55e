// Goal: a return to a vault costs what has changed. Method: the same visits to few rows, and to ten times as many.
import { expect } from 'chai';
import { encodeMessage } from '../../../../src/core/peer/protocol.ts';
import type { Tabring } from '../../../../src/index.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { DELAY_MS, Home } from '../../../runtime/vault/home.ts';

const FEW_COUNT = 440;

type Expense = { id: string; at: number; note: string };

/** The simulator takes no time to compute, so the time of a visit counts its round trips. */
type Cost = { readonly bytes: number; readonly tripCount: number };

const expensesOf = (ring: Tabring) =>
  collection<Expense>(ring, 'expenses', { indexes: { byDate: ['at'] }, offline: true });

async function returnsTo(rowCount: number): Promise<Record<'alone' | 'beside', Cost>> {
  const home = new Home({ slotCount: 16 });
  const { sim } = home;
  const hex = (length: number): string =>
    Array.from({ length }, () => sim.random.below(16).toString(16)).join('');
  let [peerBytes, visitCount] = [0, 0];
  sim.onSend.push((_, message) => void (peerBytes += encodeMessage(message).length));
  const bytes = (): number => peerBytes + sim.vault.sentBytes + sim.vault.receivedBytes;

  /** Until the copy is current, and one edit is committed. */
  const visit = async (former?: Tabring): Promise<[Tabring, Cost]> => {
    const [startMs, startBytes] = [sim.nowMs, bytes()];
    const ring = await home.open({}, former);
    const expenses = expensesOf(ring);
    await expenses.insert({ id: `0 visit ${visitCount++}`, at: rowCount, note: '' });
    await outbox(ring).flush();
    const cost = { bytes: bytes() - startBytes, tripCount: (sim.nowMs - startMs) / (2 * DELAY_MS) };
    expect(await expenses.localRows()).to.have.length(rowCount + visitCount);
    await sim.sleep(20_000);
    return [ring, cost];
  };

  return sim.drive(
    async () => {
      const ann = await home.open();
      const rows = Array.from({ length: rowCount }, (_, at) => ({
        id: hex(32),
        at,
        note: hex(99),
      }));
      await expensesOf(ann).insertAll(rows, { timeoutMs: 600_000 });
      await sim.sleep(20_000);
      await home.night(ann);
      const [bob] = await visit();
      await home.night(bob);
      const [, alone] = await visit(ann);
      const [, beside] = await visit(bob);
      expect(home.problems).to.deep.equal([]);
      return { alone, beside };
    },
    { withinMs: 2 * 86_400_000 },
  );
}

describe('a return to an offline collection in a vault (simulated)', () => {
  it('takes about the same bytes and round trips with ten times the rows', async () => {
    const [few, many] = [await returnsTo(FEW_COUNT), await returnsTo(10 * FEW_COUNT)];
    for (const kind of ['alone', 'beside'] as const) {
      expect(many[kind].bytes, `bytes ${kind}`).to.be.below(2 * few[kind].bytes);
      expect(many[kind].tripCount, `round trips ${kind}`).to.be.below(few[kind].tripCount + 4);
    }
  }).timeout(120_000);
});
