import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { codeOf } from '../../../../src/kit/errors.ts';
import { actions, collection, outbox } from '../../../../src/services/collections/index.ts';
import { Club, text } from '../../access/club.ts';
import { Household } from './household.ts';
import type { SimulatedBrowser } from './simulated-browser.ts';

function open(ring: Tabring, heard: unknown[]) {
  const onError = (error: unknown): void => void heard.push(`seats: ${String(codeOf(error))}`);
  const seats = collection(ring, 'seats', { offline: true, onError });
  const office = actions(ring, 'office', { book: (tx, id: number) => seats.in(tx).insert({ id }) });
  const box = outbox(ring, { onError: error => heard.push(`outbox: ${String(codeOf(error))}`) });
  return { ring, seats, office, box };
}

interface Scene extends ReturnType<typeof open> {
  readonly household: Household;
  readonly browser: SimulatedBrowser;
  readonly heard: unknown[];
  readonly heal: () => Promise<void>;
}

/** Ann is cut off until `heal`, and the seats 1 and 2 are taken meanwhile. */
function apart(story: (scene: Scene) => Promise<void>): Promise<void> {
  return Household.withHost(async (household, host) => {
    const heard: unknown[] = [];
    const [browser, ring] = await household.open('ann');
    const ann = open(ring, heard);
    await ann.seats.localRows();
    household.cut(ring);
    await household.sim.sleep(20_000);
    await collection(host, 'seats').insertAll([{ id: 1 }, { id: 2 }]);

    const heal = async (): Promise<void> => {
      household.sim.heal();
      await ann.box.flush();
      await household.sim.sleep(5_000);
    };
    await story({ ...ann, household, browser, heard, heal });
  });
}

describe('a rejected offline edit', () => {
  it('goes to onError once, in the tab that has made it', () =>
    apart(async ({ seats, office, browser, heard, heal }) => {
      const other: unknown[] = [];
      open(await browser.open(undefined, { timeoutMs: 1_000 }), other);
      await seats.insert({ id: 1 });
      // Reading `committed` does not handle it.
      const { saved, committed: _ } = office.book(2);
      await saved;
      await heal();
      expect([heard, other]).to.deep.equal([['seats: duplicate', 'outbox: duplicate'], []]);
    }));

  it('is not reported while the outbox is observed', () =>
    apart(async ({ seats, box, heard, heal }) => {
      box.observe(() => {});
      await seats.insert({ id: 1 });
      await heal();
      expect([heard, box.state.rejected.length]).to.deep.equal([[], 1]);
    }));

  it('is reported when the observation has ended', () =>
    apart(async ({ seats, box, heard, heal }) => {
      box.observe(() => {})();
      await seats.insert({ id: 1 });
      await heal();
      expect(heard).to.deep.equal(['seats: duplicate']);
    }));

  it('is not reported if committed is handled, or if it was cancelled', () =>
    apart(async ({ seats, office, box, heard, heal }) => {
      const outcome = (async () => void (await office.book(1).committed))().catch(codeOf);
      await seats.insert({ id: 3 });
      await box.cancel(box.state.pending[1]!.id);
      await heal();
      expect([await outcome, heard]).to.deep.equal(['duplicate', []]);
    }));

  it('is reported in the next visit if its page has closed, and in no later one', () =>
    apart(async ({ ring, office, household, browser, heard }) => {
      const call = office.book(1);
      call.committed.catch(() => {});
      await call.saved;
      browser.close(ring);
      household.sim.heal();

      for (let visit = 0, former = ring; visit < 2; visit++) {
        former = await browser.open(former);
        await open(former, heard).box.flush();
        await household.sim.sleep(5_000);
        expect(heard).to.deep.equal(['outbox: duplicate']);
        browser.close(former);
      }
    }));

  it('is no uncaught error for a page without onError that dismisses it after flush', () =>
    Club.run(async club => {
      const { db, id, client } = await club.admit('reader', { offline: true });
      for (const key of ['dismissed', 'left']) await db.comments.insert(text(key, id));
      await outbox(client).flush();
      await outbox(client).dismiss(outbox(client).state.rejected[0]!.id);
      await club.sim.sleep(5_000);
      expect(club.reported.splice(0).map(codeOf)).to.deep.equal(['denied']);
    }));

  it("goes to a client's onError, unless its caller still waits for the commit", () =>
    Club.run(async (club, post) => {
      const { db, id, client } = await club.admit('writer');
      await post.db.comments.insert(text('a', 'bob'));
      const insert = () => db.comments.insert(text('a', id), { timeoutMs: 5_000 }).catch(codeOf);
      expect([await insert(), club.reported]).to.deep.equal(['duplicate', []]);

      post.door.isDown = true;
      expect(await insert()).to.equal('timeout');
      post.door.isDown = false;
      await outbox(client).flush();
      await club.sim.sleep(5_000);
      expect(club.reported.splice(0).map(codeOf)).to.deep.equal(['duplicate']);
    }));
});

describe('a transaction on an offline collection', () => {
  it("follows its tab's earlier edits, also those that were not awaited", () =>
    apart(async ({ ring, seats, box, household }) => {
      for (let id = 10; id < 50; id++) await seats.insert({ id, price: 5 });
      household.sim.heal();
      void seats.update(49, { price: 20 });

      const raise = () =>
        ring.transaction(
          tx => seats.in(tx).update(49, row => ({ ...row, price: Number(row['price']) + 1 })),
          { timeoutMs: 60_000 },
        );
      expect(await raise()).to.include({ price: 21 });
      await box.flush();
      expect(await seats.get(49)).to.include({ price: 21 });
    }));

  it('times out behind them, and writes nothing', () =>
    apart(async ({ ring, seats, heal }) => {
      await seats.insert({ id: 3 });
      const late = ring.transaction(tx => seats.in(tx).insert({ id: 4 }), { timeoutMs: 1_000 });
      expect(await late.catch(codeOf)).to.equal('timeout');
      await heal();
      expect(await seats.get(4)).to.equal(undefined);
    }));

  it('does not wait for an action that only another page can send', () =>
    apart(async ({ ring, office, household, browser }) => {
      await office.book(3).saved;
      browser.close(ring);
      household.sim.heal();

      const again = await browser.open(ring);
      const seats = collection(again, 'seats', { offline: true });
      await again.transaction(tx => seats.in(tx).insert({ id: 4 }), { timeoutMs: 60_000 });
      expect(outbox(again).state.pending).to.have.length(1);
    }));
});
