import { expect } from 'chai';
import { drive } from '../../src/apps/drive/index.ts';
import type { Tabring, Transaction } from '../../src/index.ts';
import { allow, serve } from '../../src/services/access/gateway/index.ts';
import { actions, collection, UndoManager } from '../../src/services/collections/index.ts';
import { openFiles } from '../../src/services/files/index.ts';
import { objects, RingObject } from '../../src/services/objects/index.ts';
import { queue, topic } from '../../src/services/queues/index.ts';
import { describeNesting, PATHS } from '../api/nested-transactions.ts';
import { codeOf } from '../support/errors.ts';
import { restoredStubs } from '../support/stubs.ts';
import { until, withRings } from '../support/world.ts';

const withRing = (test: (ring: Tabring) => Promise<void>): Promise<void> =>
  withRings({ count: 1, settleMs: 0 }, ([ring]) => test(ring));

class Counter extends RingObject<{ count: number }> {
  static type = 'counter';
  static create = () => ({ count: 0 });
  static reads = ['count'];
  add(): void {
    this.state.count += 1;
  }
  count(): number {
    return this.state.count;
  }
}

/** Runs the call after the first `await` of a transaction's function. */
function inside(ring: Tabring, call: (tx: Transaction) => unknown): Promise<void> {
  return ring.transaction(async tx => {
    await tx.get('a');
    await call(tx);
  });
}

/** The calls that the ring reports from now on. */
function reportsOf(ring: Tabring): string[] {
  const calls: string[] = [];
  ring.on('problem', ({ error }) => calls.push(/^this (.*) is not part/.exec(error.message)![1]!));
  return calls;
}

describe('a nested transaction', () => {
  describeNesting(withRing);

  it('is refused whatever it writes', () =>
    withRing(async ring => {
      const [tasks, jobs] = [collection(ring, 'tasks', {}), queue(ring, 'jobs')];
      const space = objects(ring, { classes: [Counter] });
      const writes: ((tx: Transaction) => unknown)[] = [
        tx => tx.delete('b'),
        tx => tx.set('b').add(1),
        tx => tx.partition('b').insertAll([['row', 1]]),
        tx => tasks.in(tx).insert({ id: 1 }),
        tx => jobs.in(tx).send(1),
        tx => jobs.in(tx).send(1, { key: 'k' }),
        tx => space.in(tx, space.get(Counter, 'b')).add(),
      ];
      for (const write of writes) {
        const code = await codeOf(inside(ring, () => ring.commit(write)));
        expect(code, String(write)).to.equal('invalid-argument');
      }
      const step = () => new UndoManager(ring).transaction(tx => tasks.in(tx).insert({ id: 1 }));
      expect(await codeOf(inside(ring, step))).to.equal('invalid-argument');
      expect([await tasks.get(1), (await jobs.stats()).waiting]).to.deep.equal([undefined, 0]);
    }));

  it('is refused in a handler of a queue, and in both runs of an action', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring], sim) => {
      const charge = (): Promise<void> => ring.transaction(tx => tx.put('charged', true));
      const jobs = queue(ring, 'jobs', { attempts: 1 });
      jobs.transact(charge, { onFailure: () => {} });
      await jobs.send(1);
      await until(sim, async () => (await jobs.stats()).dead === 1);
      const sale = actions(ring, 'shop', { charge }).charge(null as never);
      expect(await codeOf(sale.committed)).to.not.equal('no error');
      expect(await ring.get('charged')).to.equal(undefined);
    }));
});

describe("a write in a transaction's function that is not part of it", () => {
  const stubs = restoredStubs();
  let warnings: unknown[] = [];
  beforeEach(() => {
    warnings = [];
    stubs.replace(console, 'warn', text => void warnings.push(text));
  });

  it('takes effect, and is reported once for each place in the code', () =>
    withRing(async ring => {
      const [mails, reports] = [queue(ring, 'mails'), reportsOf(ring)];
      // A listener that writes must not be reported in turn.
      ring.on('problem', () => void ring.put('log', 1));
      const paths = Object.values(PATHS);
      for (const path of [...paths, ...paths]) {
        await ring.transaction(tx => path(ring, tx, () => mails.send(1)));
      }
      expect((await mails.stats()).waiting).to.equal(2 * paths.length);
      expect(reports).to.deep.equal(paths.map(() => 'queue.send'));
      expect(warnings).to.have.length(paths.length);
      expect(warnings[0]).to.match(/use queue\.in\(tx\)\.send$/);
    }));

  it('is reported by every service', () =>
    withRings({ count: 2 }, async ([ring, other]) => {
      const [jobs, space] = [queue(ring, 'jobs'), objects(ring, { classes: [Counter] })];
      const files = await openFiles(ring, { copies: 1 });
      const { id } = await files.add('text');
      const tasks = collection(ring, 'tasks', {});
      const rules = [allow(tasks, { read: 'visitor' })];
      const gateway = await serve(ring, { rules });
      await gateway.create();
      const client = await gateway.connect();
      const reports = reportsOf(ring);
      const calls: Record<string, () => unknown> = {
        'ring.put': () => ring.put('b', 1),
        'ring.delete': () => ring.delete('b'),
        'set.add': () => ring.set('b').add(1),
        'set.remove': () => ring.set('b').remove(1),
        'partition.put': () => ring.partition('b').put('row', 1),
        'partition.delete': () => ring.partition('b').delete('row'),
        'ring.send': () => ring.send(other.id, 1),
        'ring.broadcast': () => ring.broadcast(1),
        'group.publish': () => ring.group('b').publish(1),
        transaction: () => other.transaction(tx => tx.put('b', 1)),
        'tasks.rebuild': () => tasks.rebuild(),
        undo: () => new UndoManager(ring).undo(),
        'queue.send': () => jobs.send(1),
        'queue.purge': () => jobs.purge(),
        'queue.dead.retryAll': () => jobs.dead.retryAll(),
        'queue.repeating.remove': () => jobs.repeating.remove('b'),
        'topic.publish': () => topic(ring, 'b').publish('b', 1),
        'counter.add': () => space.get(Counter, 'b').add(),
        'space.delete': () => space.delete(space.get(Counter, 'b')),
        'variable.bind': () => space.variable('b').bind(1),
        'files.add': () => files.add('more'),
        'files.pin': () => files.pin(id, 'b'),
        'drive.mkdir': () => drive(files, 'b').mkdir('b'),
        'people.invite': () => gateway.people.invite({ level: 'admin' }),
        'write to tasks': () => codeOf(collection(client, 'tasks', {}).insert({ id: 1 })),
      };
      for (const [name, call] of Object.entries(calls)) {
        await inside(ring, call);
        expect(reports.splice(0), name).to.deep.equal([name]);
      }
      expect(await codeOf(inside(ring, () => tasks.insert({})))).to.equal('invalid-argument');
    }));

  it("is not reported if it is deliberate or concurrent, nor are reads and the library's own writes", () =>
    withRing(async ring => {
      const [reports, space] = [reportsOf(ring), objects(ring, { classes: [Counter] })];
      const started = collection(ring, 'notes', {}).insert({ id: 1 });
      await inside(ring, () => started);
      await collection(ring, 'tasks', {}).insert({ id: 1, rank: 1 });
      await inside(ring, async tx => {
        // These create a schema and a queue, and build an index.
        await collection(ring, 'lists', {}).in(tx).put({ id: 1 });
        const tasks = collection(ring, 'tasks', { indexes: { byRank: ['rank'] } });
        await tasks.ready();
        expect(await tasks.in(tx).where({ rank: 1 }).count()).to.equal(1);
        await queue(ring, 'jobs').stats();
        await space.get(Counter, 'b').count();
        await ring.put('log', 1, { outside: true });
        await queue(ring, 'log').send(1, { outside: true });
      });
      expect([reports, warnings]).to.deep.equal([[], []]);
    }));
});
