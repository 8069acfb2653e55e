import { expect } from 'chai';
import { collection, type PartitionStore } from '../../../../src/services/collections/index.ts';
import { inDependencyOrder } from '../../../../src/services/collections/model/constraints/dependency-order.ts';
import { inUtc } from '../../../../src/services/collections/model/constraints/instants.ts';
import { Random } from '../../../../src/simulation/world/random.ts';
import { describeInLabs, inVirtualTime } from '../labs.ts';
import { MemoryStore } from '../memory-store.ts';
import { codeOf, untilEqual } from '../tasks.ts';
import { MovingTab, putBack } from '../two-networks.ts';
import { expectWarning } from '../../../support/warnings.ts';
import { breachesOf, OK, slot, SLOT } from './bookings.ts';

const OPEN = { slot: { ...SLOT.slot, openEnd: true } };

const slotsOf = (store: PartitionStore, noOverlap: typeof SLOT = SLOT) =>
  collection(store, 'slots', { noOverlap });

describe('ISO times', () => {
  it('are ordered as their instants, however they are spelled', () => {
    const random = new Random(1);
    const two = (number: number): string => `${number}`.padStart(2, '0');
    const spelled = (ms: number): string => {
      const minutes = random.pick([0, 0, 60, 330, -210, -720]);
      const local = new Date(ms + minutes * 60_000).toISOString().slice(0, -1);
      const time = random.pick([local, `${local}000`, local.replace(/(:00)?\.000$/, '')]);
      const [hours, rest] = [two(Math.floor(Math.abs(minutes) / 60)), two(Math.abs(minutes) % 60)];
      const offset = `${minutes < 0 ? '-' : '+'}${hours}${random.pick([':', ''])}${rest}`;
      return time + (minutes === 0 ? random.pick(['Z', 'z', offset]) : offset);
    };
    const steps = [0, 1, 10, 500, 1_000, 60_000, 3_600_000, 86_400_000];
    const some = (): number => Date.UTC(2027, 11, 31, 23) + random.pick(steps) + random.pick(steps);
    for (let count = 0; count < 2_000; count++) {
      const [a, b] = [some(), some()];
      const texts = [spelled(a), spelled(b)];
      const [left = '', right = ''] = texts.map(inUtc);
      expect([left < right, left === right], texts.join()).to.eql([a < b, a === b]);
    }
  });

  it('leave other texts alone, and keep their order at the end of the calendar', () => {
    for (const text of ['', '2027-03-01', '2027-03-01T09:00', '09:00Z', 'x2027-03-01T09:00Z']) {
      expect(inUtc(text)).to.equal(text);
    }
    expect(inUtc('2027-03-01T10:00+01[Europe/Paris]')).to.equal('2027-03-01T09:00:00');
    expect(inUtc('9999-12-31T23:00-05:00') > inUtc('9999-12-31T23:59Z')).to.equal(true);
  });
});

describe('the order of dependencies', () => {
  it('puts each item after those that it needs, and only cycles into one group', () => {
    const random = new Random(1);
    const items = [0, 1, 2, 3, 4, 5, 6];
    for (let count = 0; count < 300; count++) {
      const needs = items.map(() => items.filter(() => random.next() < 0.18));
      const reached = items.map(item => {
        const all = new Set([item]);
        for (const one of all) for (const next of needs[one]!) all.add(next);
        return all;
      });
      const groups = inDependencyOrder(items, item => needs[item]!);
      const place = (item: number): number => groups.findIndex(group => group.includes(item));
      expect(groups.flat()).to.have.members(items);
      for (const a of items) {
        for (const b of items) {
          const [isNeeded, isNeeding] = [reached[a]!.has(b), reached[b]!.has(a)];
          expect(place(a) === place(b)).to.equal(isNeeded && isNeeding);
          if (isNeeded) expect(place(b)).to.be.at.most(place(a));
        }
      }
    }
    const chain = Array.from({ length: 50_000 }, (_, at) => at);
    expect(inDependencyOrder(chain, at => chain.slice(at + 1, at + 2))[0]).to.eql([49_999]);
  });
});

describeInLabs('noOverlap', (it, lab) => {
  it('compares times with an offset as instants, and leaves the order of queries', async () => {
    const slots = slotsOf(await lab.openTab());
    const book = (id: string, from: string, to: string) =>
      codeOf(slots.insert(slot(id, `2027-03-01T${from}`, `2027-03-01T${to}`)));
    expect(await book('a', '11:00+02:00', '10:00Z')).to.equal(OK);
    expect(await book('b', '09:30:00.000Z', '09:45:00.000Z')).to.equal('overlap');
    expect(await book('c', '10:00:00.000Z', '06:00-05:00')).to.equal(OK);
    expect(await book('d', '12:00Z', '13:00+02:00')).to.equal('invalid-row');
    expect(await codeOf(slots.insert(slot('e', '2027-03-01', '2027-03-02')))).to.equal('overlap');
    const rows = await slots.where({ room: 'hall' }).orderBy('from').all();
    expect(rows).to.eql([
      await slots.get('c'),
      slot('a', '2027-03-01T11:00+02:00', '2027-03-01T10:00Z'),
    ]);
  });

  it('takes a missing end as for ever once a page says so, and Infinity always', async () => {
    const [store, other] = [await lab.openTab(), await lab.openTab()];
    const former = slotsOf(other);
    await former.ready();
    await former.insertAll([slot('open', 10, null), slot('inside', 20, 30)]);
    await former.insert(slot('endless', 5, Infinity, 'attic'));
    expect(await codeOf(former.insert(slot('a', 1e300, Infinity, 'attic')))).to.equal('overlap');
    const slots = slotsOf(store, OPEN);
    expect(await codeOf(slots.insert(slot('a', 40, 50)))).to.equal('overlap');
    expect(await codeOf(slots.ready())).to.equal('overlap');
    expect(await codeOf(former.insert(slot('a', 5, null)))).to.equal('overlap');
    await slots.update('open', { to: 20 });
    await slots.insertAll([slot('a', 30, null), slot('text', '2027-01-01', null)]);
    expect(await codeOf(slots.insert(slot('b', '2028', Infinity)))).to.equal('overlap');
    await slots.ready();
  });

  it('holds beside old rows that overlap, and names them', async () => {
    const store = await lab.openTab();
    const old = [slot('a', 10, 11), slot('long', 0, 50), slot('z', 20, 21), slot('odd', 70, 60)];
    await collection(store, 'slots').insertAll(old);
    const slots = slotsOf(store);
    for (const isSorted of [false, true]) {
      expect(await codeOf(slots.insert(slot('b', 30, 31))), `${isSorted}`).to.equal('overlap');
      expect(await breachesOf(slots)).to.eql(['long from overlap a', 'odd from invalid-row']);
    }
    await slots.update('long', { note: 'other fields can change' });
    await slots.update('long', { from: 40 });
    await slots.insert(slot('b', 30, 31));
    expect(await codeOf(slots.insert(slot('c', 45, 46)))).to.equal('overlap');
    await slots.resolveConflict('long');
    expect(await breachesOf(slots)).to.eql(['odd from invalid-row']);
  });

  it('follows a renamed end, and names the rows that an upgrade makes break a rule', () =>
    expectWarning(/rows of slots cannot be indexed: code "x"/, async () => {
      const [store, other] = [await lab.openTab(), await lab.openTab()];
      const open = (tab: PartitionStore, to: string, more: object = {}) =>
        collection(tab, 'slots', {
          noOverlap: { slot: { ...OPEN.slot, to } },
          unique: { code: ['code'] },
          references: { room: collection(tab, 'rooms') },
          ...more,
        });
      await collection(other, 'rooms').insertAll([{ id: 'hall' }, { id: 'Hall' }, { id: 'Attic' }]);
      const old = open(other, 'to');
      await old.insertAll([
        { ...slot('a', 1, 5), code: 'x' },
        { ...slot('b', 2, 3, 'Hall'), code: 'y' },
        { ...slot('c', 1, 2, 'Attic'), code: 'z' },
        { ...slot('d', 7, 8), code: 'X' },
      ]);
      const upgrade = ({ to, room, code, ...rest }: Record<string, string>) => ({
        ...rest,
        until: to,
        room: room!.toLowerCase(),
        code: code!.toLowerCase(),
      });
      const slots = open(store, 'until', { version: 1, upgrade });
      expect(await breachesOf(slots)).to.eql([
        'b from overlap a',
        'c room not-found',
        'd code duplicate a',
      ]);
      await slots.insert({ id: 'e', room: 'hall', from: 20, until: 21 });
      expect(await codeOf(slots.insert({ id: 'f', room: 'hall', from: 7, until: 9 }))).to.equal(
        'overlap',
      );
    }));
});

describeInLabs('a new unique index', (it, lab) => {
  it('holds while it is built', async () => {
    const store = await lab.openTab();
    const rows = Array.from({ length: 250 }, (_, id) => ({ id, a: id, b: id }));
    await collection(store, 'people').insertAll(rows);
    const one = collection(store, 'people', { unique: { a: ['a'] } });
    expect(await codeOf(one.insert({ id: 'new', a: 249 }))).to.equal('duplicate');
    const both = collection(store, 'people', { unique: { a: ['a'], b: ['b'] } });
    expect(await codeOf(both.insertAll([{ id: 'x', b: 249 }, { id: 'y' }]))).to.equal('duplicate');
    await both.ready();
  });
});

describe('constraints of two networks that were founded apart', () => {
  it('name the rows that overlap after the merge, and hold beside them', () =>
    inVirtualTime(async () => {
      const [staying, leaving] = [new MemoryStore(), new MemoryStore()];
      const tab = new MovingTab(leaving);
      const [here, there] = [slotsOf(staying), slotsOf(tab)];
      await here.insert(slot('morning', 9, 10));
      await there.insertAll([slot('all day', 8, 18), slot('evening', 18, 20)]);
      const told: unknown[] = [];
      here.on('conflict', ({ id, code, other }) => told.push(id, code, other));
      await putBack(leaving, staying, new Random(1));
      tab.moveTo(staying);
      await untilEqual(() => told.join(), 'all day,overlap,morning');
      for (const from of [12, 19]) {
        expect(await codeOf(there.insert(slot('late', from, from + 1)))).to.equal('overlap');
      }
    }));
});
