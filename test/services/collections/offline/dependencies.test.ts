import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import {
  actions,
  collection,
  outbox,
  UndoManager,
} from '../../../../src/services/collections/index.ts';
import {
  creationsOf,
  withCreations,
} from '../../../../src/services/collections/model/values/creation.ts';
import { contexts, type RowStep } from '../../../../src/services/collections/support/backend.ts';
import { applyStep, Draft } from '../../../../src/services/collections/support/row-steps.ts';
import { codeOf } from '../tasks.ts';
import { drawings, Household } from './household.ts';
import type { SimulatedBrowser } from './simulated-browser.ts';

const SEAT = v.object({ id: v.number(), name: v.string(), meal: v.optional(v.string()) });
const THEIRS = { id: 7, name: 'Bob', meal: 'fish' };
const DEPENDS = 'depends-on-rejected';

function appOf(ring: Tabring) {
  const seats = collection(ring, 'seats', { row: SEAT, offline: true });
  const calls = actions(ring, 'app', {
    book: (tx, id: number) => seats.in(tx).insert({ id, name: 'Ann' }),
    async order(tx, meal: string) {
      const seat = await seats.in(tx).get(7);
      await seats
        .in(tx)
        .put({ ...seat!, meal })
        .catch(() => {});
    },
    /** Makes a new seat from seat 7. */
    async move(tx, id: number) {
      await seats.in(tx).delete(7);
      await seats.in(tx).insert({ id, name: 'Ann' });
    },
    /** Creates seat 7 if it is missing. */
    async provide(tx, kind: 'with another seat' | 'or another seat' | 'with a report' | 'alone') {
      const isTaken = (await seats.in(tx).get(7)) !== undefined;
      if (!isTaken) await seats.in(tx).insert({ id: 7, name: 'Ann' });
      if (kind === 'alone' || (kind === 'or another seat' && !isTaken)) return null;
      if (!(await seats.in(tx).get(8))) await seats.in(tx).insert({ id: 8, name: 'Ann' });
      return kind === 'with a report' ? isTaken : null;
    },
    async queue(tx) {
      const seat = await seats.in(tx).get(7);
      await seats
        .in(tx)
        .put(seat ? { ...seat, name: `${seat.name}, Ann` } : { id: 7, name: 'Ann' });
      return seat ? 'waiting' : 'booked';
    },
    async claim(tx, whenTaken: 'returns' | 'throws') {
      const seat = await seats.in(tx).get(7);
      if (seat && seat.name !== 'Ann' && whenTaken === 'throws') throw new Error('taken');
      if (seat && seat.name !== 'Ann') return 'taken';
      await seats.in(tx).put({ id: 7, name: 'Ann' });
      return 'yours';
    },
    async ensure(tx, returns: 'nothing' | 'the row') {
      const seat = (await seats.in(tx).get(7)) ?? (await seats.in(tx).insert({ id: 7, name: '' }));
      return returns === 'the row' ? seat : undefined;
    },
    /** A counter with a limit. */
    async fill(tx, marks: string) {
      const name = ((await seats.in(tx).get(7))?.name ?? '') + marks;
      if (name.length <= 4) await seats.in(tx).put({ id: 7, name });
      return name.length <= 4;
    },
    /** A counter whose result tells its runs apart. */
    async count(tx, _reason: string) {
      const { name = '' } = (await seats.in(tx).get(7)) ?? {};
      await seats.in(tx).put({ id: 7, name: `${name}|` });
      return name.length;
    },
    async countAndBook(tx, id: number) {
      const { name = '' } = (await seats.in(tx).get(7)) ?? {};
      await seats.in(tx).put({ id: 7, name: `${name}|` });
      await seats.in(tx).insert({ id, name: 'Ann' });
    },
    async tally(tx, id: number) {
      const { name = '' } = (await seats.in(tx).get(id)) ?? {};
      await seats.in(tx).put({ id, name: `${name}|` });
    },
  });
  const box = outbox(ring);
  box.listen(() => {}); // The page shows its rejected edits.
  const codes = () => box.state.rejected.map(({ error }) => error.code);
  return { ring, seats, calls, box, codes };
}

type App = ReturnType<typeof appOf>;

interface Scene {
  readonly household: Household;
  readonly browser: SimulatedBrowser;
  readonly ann: App;
  /** The same collection in a page that does not use the outbox. */
  readonly bob: App['seats'];
  /** Ends the cut, and waits for the outbox. */
  readonly reconnect: (app?: App) => Promise<void>;
}

/** Ann has a copy of these rows, and is then cut off. */
function offline(
  rows: readonly v.InferInput<typeof SEAT>[],
  story: (scene: Scene) => Promise<void>,
): Promise<void> {
  return Household.withHost(async (household, host) => {
    const bob = collection(host, 'seats', { row: SEAT });
    await bob.insertAll(rows);
    const [browser, ring] = await household.open('ann', { role: 'guest' });
    const ann = appOf(ring);
    await ann.seats.localRows();
    household.cut(ring);
    await household.until(() => ann.box.state.status === 'offline');
    const reconnect = ({ box } = ann): Promise<void> => {
      household.sim.heal();
      return box.flush();
    };
    await story({ household, browser, ann, bob, reconnect });
  });
}

const EDITS: Readonly<Record<string, (app: App) => Promise<unknown>>> = {
  'an update': ({ seats }) => seats.update(7, { meal: 'beans' }),
  'a put': ({ seats }) => seats.put({ id: 7, name: 'Ann', meal: 'beans' }),
  'a deletion': ({ seats }) => seats.delete(7),
  'an action that catches errors': ({ calls }) => calls.order('beans').saved,
};

describe('an offline edit', () => {
  for (const [name, edit] of Object.entries(EDITS)) {
    it(`is rejected with the action that would have created its row: ${name}`, () =>
      offline([], async ({ browser, ann, bob, reconnect }) => {
        await bob.insert(THEIRS);
        await ann.seats.insert({ id: 7, name: 'Ann' });
        await edit(ann);
        await ann.seats.insert({ id: 8, name: 'Ann' });
        const later = appOf(await browser.open(ann.ring));
        await reconnect(later);
        expect(later.codes()).to.deep.equal(['duplicate', DEPENDS]);
        const [insert, dependent] = later.box.state.rejected;
        expect(dependent?.error).to.include({ name: 'OutboxError', dependsOn: insert?.id });
        expect(await bob.where({}).all()).to.deep.equal([THEIRS, { id: 8, name: 'Ann' }]);
      }));

    it(`is rejected if another row has taken the place of its row: ${name}`, () =>
      offline([{ id: 7, name: 'Ann' }], async ({ ann, bob, reconnect }) => {
        const shown = drawings(ann.seats.where({ id: 7 }));
        await edit(ann);
        await Promise.all([bob.delete(7), bob.insert(THEIRS)]);
        await reconnect();
        expect(ann.codes()).to.deep.equal([DEPENDS]);
        expect(ann.box.state.rejected[0]?.error.dependsOn).to.equal(null);
        expect([await bob.get(7), shown.at(-1)]).to.deep.equal([THEIRS, [THEIRS]]);
      }));
  }

  it('applies to its row after others have changed, replaced, moved and restored it', () =>
    Household.withHost(async (household, host) => {
      const bob = collection(host, 'seats', { row: SEAT });
      await bob.insert({ id: 7, name: 'Ann' });
      const ann = appOf((await household.open('ann', { role: 'guest' }))[1]);
      await ann.seats.localRows();
      household.cut(ann.ring);
      await ann.seats.update(7, { meal: 'beans' });
      await bob.update(7, { name: 'a' });
      await bob.put({ id: 7, name: 'b' });
      await bob.insertAll([{ id: 7, name: 'c' }], { replace: true });
      await bob.rebuild();
      const undo = new UndoManager(host);
      await undo.transaction(tx => bob.in(tx).delete(7));
      await undo.undo();
      household.sim.heal();
      await ann.box.flush();
      expect(await bob.get(7)).to.deep.equal({ id: 7, name: 'c', meal: 'beans' });
    }));

  it('applies to the row that an earlier put has replaced instead of creating it', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      await bob.insert(THEIRS);
      await ann.seats.put({ id: 7, name: 'Ann' });
      await ann.seats.update(7, { meal: 'beans' });
      await reconnect();
      // She has not seen his row, so her put replaces it only when she insists.
      expect([ann.codes(), await bob.get(7)]).to.deep.equal([['changed'], THEIRS]);
      await ann.box.retry(ann.box.state.rejected[0]!.id);
      await ann.seats.update(7, { name: 'Anna' });
      await reconnect();
      expect(await bob.get(7)).to.deep.equal({ id: 7, name: 'Anna', meal: 'beans' });
    }));

  it('is independent if it would create the row that it reads', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      await bob.insert(THEIRS);
      await ann.calls.tally(7).saved;
      await ann.calls.tally(7).saved;
      await ann.box.cancel(ann.box.state.pending[0]!.id);
      await reconnect();
      expect([ann.codes(), (await bob.get(7))?.name]).to.deep.equal([['cancelled'], 'Bob|']);
    }));

  it('is rejected with an action that has inserted its row without looking for it', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      await bob.insert(THEIRS);
      ann.calls.book(7);
      await ann.calls.tally(7).saved;
      await reconnect();
      expect([ann.codes(), await bob.get(7)]).to.deep.equal([['duplicate', DEPENDS], THEIRS]);
    }));

  it('is rejected with the insert of its row, although it would create that row', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      await bob.insert(THEIRS);
      await ann.seats.insert({ id: 7, name: 'Ann' });
      await ann.calls.tally(7).saved;
      await reconnect();
      expect([ann.codes(), await bob.get(7)]).to.deep.equal([['duplicate', DEPENDS], THEIRS]);
    }));

  for (const whenTaken of ['returns', 'throws'] as const) {
    it(`that inserts or updates is rejected after a lost claim that ${whenTaken}`, () =>
      offline([], async ({ ann, bob, reconnect }) => {
        await bob.insert(THEIRS);
        await ann.calls.claim(whenTaken).saved;
        await ann.calls.tally(7).saved;
        await reconnect();
        expect([ann.codes().at(-1), await bob.get(7)]).to.deep.equal([DEPENDS, THEIRS]);
      }));
  }

  it('that counts commits on the counter that a second try of a rejected action has created', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      await bob.insert({ id: 8, name: 'Bob' });
      for (const id of [8, 9]) await ann.calls.countAndBook(id).saved;
      await ann.calls.tally(7).saved;
      await reconnect();
      expect([ann.codes(), (await bob.get(7))?.name]).to.deep.equal([['duplicate'], '||']);
    }));

  it('that counts commits on the counter that it has seen from a second try, if that fails too', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      await ann.calls.countAndBook(8).saved;
      await ann.calls.countAndBook(9).saved;
      await ann.calls.tally(7).saved;
      await ann.box.cancel(ann.box.state.pending[0]!.id);
      await ann.calls.tally(7).saved;
      await bob.insert({ id: 9, name: 'Bob' });
      await reconnect();
      expect([ann.codes(), (await bob.get(7))?.name]).to.deep.equal([
        ['cancelled', 'duplicate'],
        '||',
      ]);
    }));

  it('that counts commits on the counter of another person', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      await bob.insert({ id: 7, name: 'Bob' });
      for (const reason of 'abc') await ann.calls.count(reason).saved;
      await reconnect();
      expect([ann.codes(), (await bob.get(7))?.name]).to.deep.equal([[], 'Bob|||']);
    }));

  for (const returns of ['nothing', 'the row'] as const) {
    it(`that counts commits after an action that ensures the row, and returns ${returns}`, () =>
      offline([], async ({ ann, bob, reconnect }) => {
        await bob.insert({ id: 7, name: 'Bob' });
        await ann.calls.ensure(returns).saved;
        await ann.calls.tally(7).saved;
        await reconnect();
        expect([ann.codes(), (await bob.get(7))?.name]).to.deep.equal([[], 'Bob|']);
      }));
  }

  it('that counts commits after a count that was above the limit', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      await bob.insert({ id: 7, name: 'Bob' });
      for (const marks of ['||', '+']) await ann.calls.fill(marks).saved;
      await reconnect();
      expect([ann.codes(), (await bob.get(7))?.name]).to.deep.equal([[], 'Bob+']);
    }));

  it('that counts commits after other writers have displaced the share of the first count', () =>
    offline([], async ({ household, browser, ann, bob, reconnect }) => {
      await bob.insert({ id: 7, name: 'Bob' });
      await ann.calls.count('a').saved;
      // No page knows this action later, so it holds the second count back.
      await actions(ann.ring, 'gone', { wait() {} }).wait().saved;
      await ann.calls.count('b').saved;
      const later = appOf(await browser.open(ann.ring));
      household.sim.heal();
      await household.until(
        () => later.box.state.isBlocked && later.box.state.pending.length === 2,
      );
      const context = contexts.get(bob)!;
      const change: RowStep['change'] = async row =>
        withCreations(row!, [...creationsOf(row!), ...Array.from('1234567')]);
      await context.store.transaction(tx => applyStep(context, tx, { id: 7, change }));
      await later.box.cancel(later.box.state.pending[0]!.id);
      await reconnect(later);
      expect([later.codes(), (await bob.get(7))?.name]).to.deep.equal([['cancelled'], 'Bob||']);
    }));

  it('that counts creates the counter after its first count is cancelled', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      for (const reason of 'abc') await ann.calls.count(reason).saved;
      await ann.box.cancel(ann.box.state.pending[0]!.id);
      await reconnect();
      expect([ann.codes(), (await bob.get(7))?.name]).to.deep.equal([['cancelled'], '||']);
    }));

  it('is no longer shown when the insert of its row is cancelled', () =>
    offline([], async ({ ann }) => {
      await ann.seats.insert({ id: 7, name: 'Ann' });
      await ann.seats.put({ id: 7, name: 'Ann', meal: 'beans' });
      await ann.box.cancel(ann.box.state.pending[0]!.id);
      expect(await ann.seats.localRows()).to.deep.equal([]);
    }));

  for (const kind of ['with another seat', 'or another seat', 'with a report', 'alone'] as const) {
    const applies = kind === 'with another seat';
    it(`${applies ? 'applies' : 'does not apply'} to the row that an action has found instead of creating it ${kind}`, () =>
      offline([], async ({ browser, ann, bob, reconnect }) => {
        await bob.insert({ id: 7, name: 'Bob' }); // A meal of his would be a conflict.
        await ann.calls.provide(kind).saved;
        const later = appOf(await browser.open(ann.ring));
        await later.seats.update(7, { meal: 'beans' });
        await reconnect(later);
        const outcome = [later.codes(), (await bob.get(7))?.meal];
        expect(outcome).to.deep.equal(applies ? [[], 'beans'] : [[DEPENDS], undefined]);
      }));
  }

  it('does not apply to the row on whose waiting list an action has ended up', () =>
    offline([], async ({ ann, bob, reconnect }) => {
      await bob.insert(THEIRS);
      const { committed } = ann.calls.queue();
      await ann.seats.delete(7);
      await reconnect();
      const outcome = [await committed, ann.codes(), (await bob.get(7))?.name];
      expect(outcome).to.deep.equal(['waiting', [DEPENDS], 'Bob, Ann']);
    }));

  it('is rejected with an action of another tab, also after that is dismissed', () =>
    offline([], async ({ household, browser, ann, bob, reconnect }) => {
      household.sim.heal();
      const other = appOf(await browser.open(undefined, { role: 'guest' }));
      household.cut(ann.ring, other.ring);
      await ann.seats.insert({ id: 7, name: 'Ann' });
      await household.until(() => other.box.state.pending.length === 1);
      // No page knows this action later, so it holds the edit back.
      await actions(ann.ring, 'gone', { wait() {} }).wait().saved;
      await other.seats.put({ id: 7, name: 'Ann', meal: 'beans' });
      const [insert, blocker] = other.box.state.pending;
      await bob.insert(THEIRS);
      browser.crash(ann.ring);
      household.sim.heal();
      await household.until(() => other.codes().length === 1);
      await Promise.all([other.box.dismiss(insert!.id), bob.delete(7)]);
      await other.box.cancel(blocker!.id);
      await reconnect(other);
      expect([other.codes(), await bob.get(7)]).to.deep.equal([['cancelled', DEPENDS], undefined]);
    }));

  it('is rejected with the undo that would have restored its row', () =>
    offline([{ id: 7, name: 'Ann' }], async ({ household, ann, bob, reconnect }) => {
      const undo = new UndoManager(ann.ring);
      await undo.action(ann.calls.move(8));
      await reconnect();
      household.cut(ann.ring);
      await bob.insert(THEIRS);
      await undo.undo();
      await ann.seats.update(7, { meal: 'beans' });
      await reconnect();
      const [undone, edit] = ann.box.state.rejected;
      expect([edit?.error.dependsOn, await bob.get(7)]).to.deep.equal([undone!.id, THEIRS]);
    }));

  it("does not apply to a new row that only its tab's outbox has met", () =>
    offline([{ id: 7, name: 'Ann' }], async ({ ann, bob, reconnect }) => {
      await reconnect();
      let edit: Promise<unknown> | undefined;
      let meet!: () => void;
      const met = new Promise<void>(resolve => (meet = resolve));
      let goOn!: () => void;
      const replaced = new Promise<void>(resolve => (goOn = resolve));
      const { book } = actions(ann.ring, 'slow', {
        async book(tx) {
          const isReal = !(tx instanceof Draft);
          if (isReal) meet();
          if (isReal) await replaced;
          await ann.seats
            .in(tx)
            .insert({ id: 7, name: 'Ann' })
            .catch(() => {});
          if (isReal) ann.ring.environment.after(0, () => void (edit ??= ann.seats.delete(7)));
        },
      });
      const { committed } = book();
      await met;
      await Promise.all([bob.delete(7), bob.insert(THEIRS)]);
      goOn();
      await committed;
      await edit;
      await ann.box.flush();
      expect([ann.codes(), await bob.get(7)]).to.deep.equal([[DEPENDS], THEIRS]);
    }));

  it('applies to a new row that its tab has read or written before the copy has it', () =>
    offline([{ id: 7, name: 'Ann' }], async ({ ann, bob, reconnect }) => {
      await reconnect();
      const replace = (seats: App['seats'], name: string) =>
        ann.ring.transaction(async tx => {
          await seats.in(tx).delete(7);
          await seats.in(tx).insert({ id: 7, name });
        });
      await replace(ann.seats, 'written');
      expect(await ann.seats.update(7, { meal: 'a' })).to.include({ name: 'written' });
      await ann.box.flush();
      await Promise.all([bob.delete(7), bob.insert({ id: 7, name: 'read' })]);
      expect(await ann.seats.get(7)).to.include({ name: 'read' });
      expect(await ann.seats.update(7, { meal: 'b' })).to.include({ name: 'read' });
      await ann.box.flush();
      expect(ann.codes()).to.deep.equal([]);
    }));
});

describe('an edit that builds on an action whose commit takes another course', () => {
  type Row = { id: string; name?: string; cents?: number; list?: string; isPaid?: boolean };

  function billsOf(ring: Tabring) {
    const mates = collection<Row>(ring, 'mates', { offline: true });
    const shares = collection<Row>(ring, 'shares', { offline: true, references: { list: mates } });
    const calls = actions(ring, 'bills', {
      async split(tx, isNamed: boolean) {
        const all = await mates.in(tx).where({}).all();
        for (const { id: name } of all) {
          await shares
            .in(tx)
            .insert({ id: tx.id(isNamed ? name : undefined), name, cents: 12 / all.length });
        }
      },
      /** One new row, whose number depends on the others. */
      async queue(tx, name: string) {
        const all = await mates.in(tx).where({}).all();
        await shares.in(tx).insert({ id: tx.id(), name, cents: all.length });
      },
      /** The second row has a number that depends on the others, too. */
      async addTo(tx, list: string) {
        if (!(await mates.in(tx).get(list))) await mates.in(tx).insert({ id: list });
        const cents = await mates.in(tx).where({}).count();
        await shares.in(tx).insert({ id: tx.id(), list, cents });
      },
      /** A second click is harmless. */
      async reserve(tx, name: string) {
        const held = await mates.in(tx).get('car');
        if (held && held.name !== name) return 'taken';
        if (!held) await mates.in(tx).insert({ id: 'car', name });
        await shares.in(tx).insert({ id: tx.id(), name });
        return 'yours';
      },
    });
    return { mates, shares, calls };
  }

  /** Ann edits offline, and Bob meanwhile. Returns the rejections, and the names of the paid shares. */
  async function outcomeOf(
    names: readonly string[],
    edit: (app: ReturnType<typeof billsOf>) => Promise<unknown>,
    meanwhile: (mates: ReturnType<typeof billsOf>['mates']) => Promise<unknown>,
  ): Promise<unknown[]> {
    return Household.withHost(async (household, host) => {
      const bob = collection<Row>(host, 'mates');
      await bob.insertAll(names.map(id => ({ id })));
      const [, ring] = await household.open('ann', { role: 'guest' });
      const ann = billsOf(ring);
      await Promise.all([ann.mates.localRows(), ann.shares.localRows()]);
      household.cut(ring);
      await edit(ann);
      await meanwhile(bob);
      household.sim.heal();
      await outbox(ring).flush();
      const paid = (await ann.shares.where({}).all()).filter(({ isPaid }) => isPaid);
      return [
        ...outbox(ring).state.rejected.map(({ error }) => error.code),
        ...paid.map(({ name }) => name),
      ];
    });
  }

  const paying =
    (call: (calls: ReturnType<typeof billsOf>['calls']) => { saved: Promise<void> }) =>
    async ({ calls, shares }: ReturnType<typeof billsOf>) => {
      await call(calls).saved;
      const share = (await shares.localRows()).find(({ name }) => name === 'Cy');
      await shares.update(share!.id, { isPaid: true });
    };
  const [unnamed, named] = [
    paying(calls => calls.split(false)),
    paying(calls => calls.split(true)),
  ];
  const alMovesIn = (mates: ReturnType<typeof billsOf>['mates']) => mates.insert({ id: 'Al' });

  it('reaches the row with a named id, and is rejected if ids without a name may have shifted', async () => {
    const three = ['Bob', 'Cy', 'Dee'];
    expect(await outcomeOf(three, named, alMovesIn)).to.deep.equal(['Cy']);
    expect(await outcomeOf(three, unnamed, alMovesIn)).to.deep.equal([DEPENDS]);
    expect(
      await outcomeOf(three, unnamed, mates => mates.update('Bob', { cents: 1 })),
    ).to.deep.equal(['Cy']);
    const replaced = await outcomeOf(['Cy'], unnamed, mates =>
      mates.delete('Cy').then(() => alMovesIn(mates)),
    );
    expect(replaced).to.deep.equal([DEPENDS]);
  });

  it('reaches the only new row, although its rank has changed', async () => {
    expect(
      await outcomeOf(
        ['Bob'],
        paying(calls => calls.queue('Cy')),
        alMovesIn,
      ),
    ).to.deep.equal(['Cy']);
  });

  it('is independent if it would create the row that it refers to', async () => {
    const twice = ({ calls }: ReturnType<typeof billsOf>) =>
      Promise.all([calls.addTo('Al').saved, calls.addTo('Al').saved]);
    expect(
      await outcomeOf([], twice, mates => mates.insertAll([{ id: 'Al' }, { id: 'Bob' }])),
    ).to.deep.equal([]);
  });

  it('neither deletes nor refers to the row of the winner of a claim', async () => {
    const edit = async ({ calls, mates, shares }: ReturnType<typeof billsOf>) => {
      await calls.reserve('Ann').saved;
      await shares.insert({ id: 'fuel', list: 'car' });
      await mates.delete('car');
    };
    expect(
      await outcomeOf([], edit, mates => mates.insert({ id: 'car', name: 'Bob' })),
    ).to.deep.equal([DEPENDS, DEPENDS]);
  });
});

describe('tx.id', () => {
  it('refuses a row as a name, and takes no name from map', () =>
    Household.withHost(async (_, host) => {
      const { ofRow, mapped } = actions(host, 'ids', {
        ofRow: tx => tx.id({ id: 'a' } as never),
        mapped: ({ id }) => new Set(['a', 'a', {} as never].map(id)).size,
      });
      expect(await codeOf(ofRow().committed)).to.equal('invalid-argument');
      expect(await mapped().committed).to.equal(3);
    }));
});

describe('a retry', () => {
  it('queues an action and its dependents once, and never applies them to another row', () =>
    offline([], async ({ household, browser, ann, bob, reconnect }) => {
      await bob.insertAll([THEIRS, { id: 1, name: 'Bob' }]);
      ann.calls.book(7);
      ann.calls.book(1);
      await ann.calls.move(9).saved;
      await ann.seats.update(9, { meal: 'beans' });
      await reconnect();
      expect(ann.codes()).to.deep.equal(['duplicate', 'duplicate', DEPENDS, DEPENDS]);

      await ann.box.retry(ann.box.state.rejected[0]!.id);
      await ann.box.flush();
      const [unrelated, booking, move, update] = ann.box.state.rejected;
      expect([unrelated?.args, move?.error.dependsOn, update?.error.dependsOn]).to.deep.equal([
        1,
        booking!.id,
        move!.id,
      ]);
      expect(await bob.get(7)).to.deep.equal(THEIRS);

      await bob.delete(7);
      const other = appOf(await browser.open(undefined, { role: 'guest' }));
      household.cut(ann.ring, other.ring);
      await Promise.all([ann.box.retry(booking!.id), other.box.retry(booking!.id)]);
      expect([ann.box.state.pending.length, ann.codes()]).to.deep.equal([3, ['duplicate']]);
      await reconnect();
      expect([await bob.where({}).all(), ann.codes()]).to.deep.equal([
        [
          { id: 1, name: 'Bob' },
          { id: 9, name: 'Ann', meal: 'beans' },
        ],
        ['duplicate'],
      ]);
    }));

  it('includes the dependents that are still pending', () =>
    offline([], async ({ household, ann, bob }) => {
      await bob.insert(THEIRS);
      const { committed } = ann.calls.book(7);
      for (const meal of ['a', 'b', 'c', 'd', 'e']) await ann.seats.update(7, { meal });
      household.sim.heal();
      await codeOf(committed);
      expect(ann.box.state.pending).to.have.length(5);
      await Promise.all([ann.box.retry(ann.box.state.rejected[0]!.id), bob.delete(7)]);
      await ann.box.flush();
      expect([await bob.get(7), ann.codes()]).to.deep.equal([
        { id: 7, name: 'Ann', meal: 'e' },
        [],
      ]);
    }));

  it('loses nothing on a full disk, and refuses what is no id', () =>
    offline([], async ({ browser, ann, bob, reconnect }) => {
      await bob.insert(THEIRS);
      await ann.calls.book(7).saved;
      await reconnect();
      const [rejected] = ann.box.state.rejected;
      expect(await codeOf(ann.box.retry(rejected as never))).to.equal('invalid-argument');
      browser.isFull = true;
      expect(await codeOf(ann.box.retry(rejected!.id))).to.equal('store-full');
      expect([ann.box.state.pending, ann.codes()]).to.deep.equal([[], ['duplicate']]);
    }));
});
