import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { actions, collection, outbox } from '../../../../src/services/collections/index.ts';
import { Draft } from '../../../../src/services/collections/support/row-steps.ts';
import { codeOf } from '../tasks.ts';
import { drawings, Household } from './household.ts';

type Item = { id: number; stock?: number; box?: number };

async function open(ring: Tabring) {
  const boxes = collection<Item>(ring, 'boxes', { offline: true });
  const items = collection<Item>(ring, 'items', { offline: true, references: { box: boxes } });
  outbox(ring).listen(() => {}); // The page shows its rejected edits.
  await Promise.all([boxes.localRows(), items.localRows()]);
  return { boxes, items };
}

describe('a read of an offline collection', () => {
  it("waits for this tab's writes to commit", () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const { items } = await open(ring);
      await items.insert({ id: 1, stock: 0 });
      for (let count = 0; count < 5; count++) {
        await items.update(1, { stock: (await items.get(1))!.stock! + 1 });
      }
      expect(await items.where({}).page()).to.deep.equal({
        rows: [{ id: 1, stock: 5 }],
        end: null,
      });
      await items.insert({ id: 2, box: 404 }); // Only the commit can refuse it.
      expect(await items.where({}).count()).to.equal(1);
    }));

  it("sees this tab's transactions with optimistic, too", () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const { items } = await open(ring);
      await ring.transaction(tx => items.in(tx).insert({ id: 1 }));
      expect(await items.get(1, { optimistic: true })).to.deep.equal({ id: 1 });
    }));

  it('includes them when it answers from the copy, unless it is told not to', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const { items } = await open(ring);
      household.cut(ring);
      await items.insert({ id: 1 });
      const startMs = household.sim.nowMs;
      expect(await items.where({}).page()).to.deep.include({ rows: [{ id: 1 }], isLocal: true });
      expect(household.sim.nowMs - startMs).to.be.at.most(2_000);
      expect(await items.get(1, { optimistic: false })).to.equal(undefined);
    }));

  it('is observed without delay while a later call waits for the ring', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const { items } = await open(ring);
      const shop = actions(ring, 'shop', { add: (tx, id: number) => items.in(tx).insert({ id }) });
      const shown = drawings(items.where({}));
      await household.until(() => shown.length > 0);
      household.cut(ring);
      shop.add(1);
      // The copy lacks this row, so the call asks the ring before it refuses.
      const refusal = codeOf(items.update(404, { stock: 1 }));
      const drawn = household.until(() => shown.at(-1)!.length === 1).then(() => 'drawn');
      expect(await Promise.race([drawn, refusal])).to.equal('drawn');
      expect(await refusal).to.equal('not-found');
    }));

  it('neither waits for the action that makes it, nor sees that action', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const { items } = await open(ring);
      const shop = actions(ring, 'shop', {
        async add(tx, id: number) {
          await items.in(tx).insert({ id });
          const stock = await items
            .where({})
            .count({ outside: true })
            .catch(() => -1);
          await items.in(tx).update(id, { stock });
        },
      });
      const startMs = household.sim.nowMs;
      await shop.add(1).committed;
      expect(household.sim.nowMs - startMs).to.be.below(2_000);
      expect(await items.get(1)).to.deep.equal({ id: 1, stock: 0 });
    }));
});

describe('an edit in the outbox', () => {
  it('is sent by only one of the tabs of its browser', () =>
    Household.withHost(async household => {
      const [browser, first] = await household.open('ann');
      const senders = new Set<Tabring>();
      const load = async (ring: Tabring) => {
        const { items } = await open(ring);
        return actions(ring, 'shop', {
          async add(tx, id: number) {
            await items.in(tx).insert({ id });
            if (tx instanceof Draft) return;
            senders.add(ring);
            await household.sim.sleep(500);
          },
        });
      };
      const [shop] = [await load(first), await load(await browser.open())];
      await shop.add(1).committed;
      expect(senders.size).to.equal(1);
    }));

  it('never commits once cancel has said so, also if its transaction has begun', () =>
    Household.withHost(async (household, host) => {
      const [, ring] = await household.open('ann');
      const { items } = await open(ring);
      const cancelFirst = () => outbox(ring).cancel(outbox(ring).state.pending[0]!.id);
      const shop = actions(ring, 'shop', {
        async add(tx, id: number) {
          await items.in(tx).insert({ id });
          await household.sim.sleep(500);
        },
      });
      const { saved, committed } = shop.add(1);
      await saved;
      await household.sim.sleep(300);
      expect(await cancelFirst()).to.equal(true);
      expect(await codeOf(committed)).to.equal('cancelled');
      expect(await collection(host, 'items').get(1)).to.equal(undefined);
    }));

  it('gives the outbox an error while it keeps timing out, and lets the copy follow the ring', () =>
    Household.withHost(async (household, host) => {
      const [, ring] = await household.open('ann');
      const [mine, theirs] = [await open(ring), await open(host)];
      const { committed } = actions(ring, 'shop', { hang: () => new Promise(() => {}) }).hang();
      await theirs.items.insert({ id: 1 });
      await household.until(() => outbox(ring).state.error !== null);
      const { status, error, pending } = outbox(ring).state;
      expect([status, (error as { code: string }).code]).to.deep.equal(['online', 'timeout']);
      expect(await mine.items.get(1, { optimistic: true })).to.deep.equal({ id: 1 });
      await outbox(ring).cancel(pending[0]!.id);
      expect(await codeOf(committed)).to.equal('cancelled');
      await household.until(() => outbox(ring).state.error === null);
    }));

  it('may commit if cancel comes after its commit was sent', () =>
    Household.withHost(async household => {
      const [browser, ring] = await household.open('ann');
      const { items } = await open(ring);
      await Promise.all([items.insert({ id: 1 }), household.untilSending(browser)]);
      browser.isFull = false;
      expect(await outbox(ring).cancel(outbox(ring).state.pending[0]!.id)).to.equal(false);
      await outbox(ring).flush();
      expect(await items.get(1)).to.deep.equal({ id: 1 });
    }));

  it('is rejected with the action that would have created the row to which it refers', () =>
    Household.withHost(async (household, host) => {
      const [, ring] = await household.open('ann');
      const [mine, theirs] = [await open(ring), await open(host)];
      await mine.items.insert({ id: 1 });
      await outbox(ring).flush();
      household.cut(ring);
      await mine.boxes.insert({ id: 7 });
      await Promise.all([mine.items.update(1, { box: 7 }), mine.items.insert({ id: 2, box: 7 })]);
      await theirs.boxes.insert({ id: 7 });
      await outbox(host).flush();
      household.sim.heal();
      await outbox(ring).flush();
      const [parent, ...children] = outbox(ring).state.rejected;
      expect(children.map(({ error }) => error.dependsOn)).to.deep.equal([parent!.id, parent!.id]);
      expect(await theirs.items.where({ box: 7 }).count()).to.equal(0);
      await theirs.boxes.delete(7);
      await outbox(host).flush();
      await outbox(ring).retry(parent!.id);
      await outbox(ring).flush();
      expect(await theirs.items.where({ box: 7 }).count()).to.equal(2);
    }));
});
