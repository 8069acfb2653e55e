import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { NETWORK, until } from '../../../support/world.ts';
import { Household } from './household.ts';
import type { SimulatedBrowser } from './simulated-browser.ts';

type Note = { id: number; text: string };

const GUEST = { role: 'guest' } as const;

/** An import puts at most so many rows into a run. */
const RUN_ROW_COUNT = 220;

const notesOf = (ring: Tabring, offline = true) => collection<Note>(ring, 'notes', { offline });

const rowsOf = (length: number, text = 'old'): Note[] =>
  Array.from({ length }, (_, id) => ({ id, text }));

/** Counts the rows that owners send in answers to range reads, from now on. */
function countRows(sim: Simulation): { count: number } {
  const sent = { count: 0 };
  sim.onSend.push((_, message) => {
    if (message.type !== 'route.answer' || message.payload.type !== 'replica.readRangeOk') return;
    const { elements } = message.payload as { elements: readonly { value: unknown }[] };
    sent.count += elements.filter(({ value }) => value).length;
  });
  return sent;
}

async function copyIn(ring: Tabring): Promise<readonly Note[]> {
  const notes = notesOf(ring);
  await notes.localRows();
  while (outbox(ring).state.status !== 'online') await pause(ring);
  await outbox(ring).flush();
  return notes.where({}).all({ optimistic: true });
}

const pause = (ring: Tabring): Promise<void> =>
  new Promise(resolve => ring.environment.after(100, resolve));

const keysIn = ({ disk }: SimulatedBrowser, kind: string): string[] =>
  [...disk.records.keys()].filter(key => key.startsWith(`${kind}/`));

/** Stores the copy as release 0.6.0 does. */
function loosen(browser: SimulatedBrowser): void {
  const { records } = browser.disk;
  for (const key of keysIn(browser, 'pack')) {
    for (const pair of records.get(key) as [string, Note][]) {
      records.set(`row/"notes"/${pair[0]}`, pair);
    }
    records.delete(key);
  }
  const { revision, packed } = records.get('table/notes') as { revision: number; packed: object };
  records.set('table/notes', { revision: revision + 1, ...packed });
}

describe('a returning offline copy', () => {
  it('reads each row once, and later only the runs that have changed', () =>
    Household.withHost(async (household, host) => {
      const own = notesOf(host, false);
      await own.insertAll(rowsOf(4 * RUN_ROW_COUNT));
      const sent = countRows(household.sim);
      const [browser, first] = await household.open('ann', GUEST);
      await copyIn(first);
      expect(sent.count).to.be.within(4 * RUN_ROW_COUNT, 4.2 * RUN_ROW_COUNT);
      expect(keysIn(browser, 'pack').length).to.be.within(1, 512);
      expect(keysIn(browser, 'row')).to.deep.equal([]);

      browser.close(first);
      await own.update(3, { text: 'new' });
      await own.delete(4);
      sent.count = 0;
      const second = await browser.open(first);
      expect(await copyIn(second)).to.deep.equal(await own.where({}).all());
      expect(sent.count).to.be.within(1, 1.2 * RUN_ROW_COUNT);

      // A run that was not read still reports its changes.
      await own.delete(800);
      await household.sim.sleep(2_000);
      expect(await copyIn(second)).to.deep.equal(await own.where({}).all());

      sent.count = 0;
      household.cut(second);
      await household.until(() => outbox(second).state.status === 'offline');
      await household.sim.sleep(20_000);
      household.sim.heal();
      expect(await copyIn(second)).to.deep.equal(await own.where({}).all());
      expect(sent.count, 'after a break').to.be.below(0.2 * RUN_ROW_COUNT);
    }));

  it('neither answers a read nor refuses a write from the last visit while it connects', () =>
    Household.withHost(async (household, host) => {
      const own = notesOf(host, false);
      await own.insertAll(rowsOf(2));
      const [browser, first] = await household.open('ann', GUEST);
      await copyIn(first);
      browser.close(first);
      await own.insert({ id: 7, text: 'new' });
      await own.delete(1);

      const notes = notesOf(await browser.open(first));
      const [found] = await Promise.all([notes.get(7), notes.insert({ id: 1, text: 'again' })]);
      expect(found).to.deep.equal({ id: 7, text: 'new' });
    }));

  it('arrives once over a line on which a run takes half a minute, and edits leave before it', () =>
    Household.run(
      async household => {
        const host = await household.join({ role: 'always-on' });
        const [own, rows] = [notesOf(host, false), rowsOf(3 * RUN_ROW_COUNT, 'x'.repeat(1_000))];
        await own.insertAll(rows);
        const sent = countRows(household.sim);
        const [browser, ring] = await household.open('ann', GUEST);
        const [notes, statuses] = [notesOf(ring), new Set<string>()];
        outbox(ring).observe(({ status }) => statuses.add(status));
        await household.sim.sleep(5_000);
        const edits = rowsOf(20).map(({ id }) => ({ id: -1 - id, text: 'edit' }));
        await Promise.all(edits.map(row => notes.put(row)));
        await until(household.sim, () => own.get(-edits.length));
        expect(keysIn(browser, 'table'), 'the copy has not arrived').to.deep.equal([]);

        expect(await codeOf(notes.localRows({ timeoutMs: 1_000 }))).to.equal('incomplete');
        expect(await copyIn(ring)).to.have.length(rows.length + edits.length);
        expect([...statuses]).to.deep.equal(['connecting', 'online']);
        expect(sent.count).to.be.below(1.2 * rows.length);
      },
      { network: { ...NETWORK, bulkBytesPerSecond: 8_000 } },
    ));

  it('opens the loose rows of release 0.6.0, sends its edit, and packs them at the first write', () =>
    Household.withHost(async (household, host) => {
      const own = notesOf(host, false);
      await own.insertAll(rowsOf(5));
      const [browser, first] = await household.open('ann', GUEST);
      let ring = first;
      await copyIn(ring);
      household.cut(ring);
      await notesOf(ring).insert({ id: 5, text: 'old' });
      browser.close(ring);
      household.sim.heal();
      loosen(browser);

      ring = await browser.open(ring);
      household.cut(ring);
      expect(await notesOf(ring).where({}).all({ optimistic: true })).to.deep.equal(rowsOf(6));
      browser.close(ring);
      household.sim.heal();
      ring = await browser.open(ring);
      expect(await copyIn(ring)).to.deep.equal(rowsOf(6));
      expect(keysIn(browser, 'row')).to.deep.equal([]);
      expect(keysIn(browser, 'pack')).to.have.length(6);
      expect(await own.where({}).all()).to.deep.equal(rowsOf(6));

      browser.close(ring);
      ring = await browser.open(ring);
      household.cut(ring);
      expect(await notesOf(ring).where({}).all({ optimistic: true })).to.deep.equal(rowsOf(6));
    }));
});
