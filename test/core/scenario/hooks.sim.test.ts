import { expect } from 'chai';
import type {
  KeyVersion,
  LineageChangeEvent,
  PeerId,
  PeerState,
  Priority,
  Tabring,
  TabringError,
} from '../../../src/index.ts';
import { Deferred } from '../../../src/runtime/wait.ts';
import { CONTINUING, withRings } from '../../support/world.ts';
import { errorOf, expectCode, tabringCodeOf } from '../../support/errors.ts';
import { isLong } from '../../support/scale.ts';

const WORLD = { slotCount: 16, hasCodec: true };

function statesOf(ring: Tabring, peer: PeerId): PeerState[] {
  const states: PeerState[] = [];
  ring.watchPeer(peer, ({ state }) => states.push(state));
  return states;
}

const isLinked = (a: Tabring, b: Tabring): boolean =>
  a.snapshot().links.some(({ peer }) => peer === b.id);

describe('priority (simulated)', () => {
  /** Counts the writes of an import that finish before a later put does. */
  const aheadOfPut = (priority: Priority) =>
    withRings({ ...WORLD, count: 4 }, async ([ring]) => {
      let doneCount = 0;
      const puts = Array.from({ length: 2_000 }, async (_, i) => {
        await ring.put(`record ${i}`, i, { priority });
        doneCount += 1;
      });
      await ring.put('typed', true);
      const aheadCount = doneCount;
      await Promise.all(puts);
      return aheadCount;
    });

  it('lets a put overtake an import in the background, but not a normal one', async () => {
    expect(await aheadOfPut('normal')).to.be.above(1_400);
    expect(await aheadOfPut('background')).to.be.below(600);
  });

  it('applies to the reads and the commit of a transaction', () =>
    withRings({ ...WORLD, count: 4 }, async ([ring]) => {
      await ring.transaction(async tx => tx.put('a', (await tx.get('a')) ?? 1), {
        priority: 'background',
      });
      const { normal, background } = ring.metrics().calls;
      expect([background.reads.started, background.writes.started]).to.deep.equal([1, 1]);
      expect([normal.reads.started, normal.writes.started]).to.deep.equal([0, 0]);
    }));

  it('does not let a background put overwrite a later normal one', () =>
    withRings({ ...WORLD, count: 4 }, async ([ring]) => {
      const keys = Array.from({ length: 700 }, (_, i) => `record ${i}`);
      const puts = keys.map(key => ring.put(key, 'imported', { priority: 'background' }));
      await Promise.all([...puts, ring.put('record 699', 'typed')]);
      expect(await ring.get('record 699')).to.equal('typed');
    }));
});

describe('versions (simulated)', () => {
  it('lose no update when all tabs increment from cached versions, and save the reads', () =>
    withRings({ ...WORLD, count: 4 }, async rings => {
      let conflictCount = 0;
      const count = async (ring: Tabring): Promise<void> => {
        let { value = 0, version } = await ring.getVersioned<number>('n');
        for (let doneCount = 0; doneCount < 10;) {
          try {
            const commit = await ring.commit(tx => {
              tx.assume('n', version);
              tx.put('n', value + 1);
            });
            [value, version] = [value + 1, commit.versionOf('n')!];
            doneCount += 1;
          } catch (error) {
            expect((error as TabringError).code).to.equal('conflict');
            conflictCount += 1;
            ({ value = 0, version } = await ring.getVersioned<number>('n'));
          }
        }
      };
      await count(rings[0]);
      expect(rings[0].metrics().calls.normal.reads.started).to.equal(1);
      await Promise.all(rings.map(count));
      expect(conflictCount).to.be.above(0);
      expect(await rings[1].get('n')).to.equal(50);
    }));

  it('end a transaction on an outdated version after one run, even one that throws or only reads', () =>
    withRings({ ...WORLD, count: 4 }, async ([alice, bob]) => {
      const { version: absent } = await alice.getVersioned('a');
      let runCount = 0;
      const assuming = (version: KeyVersion, error?: Error) =>
        alice.transaction(tx => {
          runCount += 1;
          tx.assume('a', version);
          if (error) throw error;
        });
      expect((await errorOf(assuming(absent, new Error('own')))).message).to.equal('own');
      await bob.put('a', 1);
      const deleted = (await bob.commit(tx => tx.delete('a'))).versionOf('a')!;
      await expectCode(assuming(absent), 'conflict');
      await expectCode(assuming(absent, new Error('own')), 'conflict');
      await assuming(deleted);
      expect(runCount).to.equal(4);
    }));

  it('do not hide an outdated read of the same key in the transaction', () =>
    withRings({ ...WORLD, count: 4 }, async ([alice, bob]) => {
      let newer: KeyVersion | undefined;
      await alice.transaction(async tx => {
        const read = await tx.get('a');
        // Through a timer, so that it is not nested in this transaction.
        newer ??= await new Promise<KeyVersion | undefined>(resolve =>
          bob.after(0, () =>
            resolve(bob.commit(its => its.put('a', 1)).then(c => c.versionOf('a'))),
          ),
        );
        tx.assume('a', newer!);
        tx.put('copy', read ?? null);
      });
      expect(await alice.get('copy')).to.equal(1);
    }));
});

describe('partition.size (simulated)', () => {
  it('transfers no rows, and needs only a majority', () =>
    withRings({ ...WORLD, count: 4 }, async ([alice, bob, carol], sim) => {
      const rows = Array.from({ length: 50 }, (_, i) => String(i));
      await Promise.all(rows.map(row => alice.partition('p').put(row, 'x'.repeat(1_000))));
      await sim.sleep(2_000);
      const elementCounts: number[] = [];
      sim.onSend.push((_, message) => {
        if (message.type !== 'route.answer' || message.payload.type !== 'replica.readRangeOk') {
          return;
        }
        elementCounts.push(message.payload.elements.length);
      });
      sim.crash(carol);
      expect((await bob.partition('p').size()).rows).to.equal(50);
      expect(new Set(elementCounts)).to.deep.equal(new Set([0]));
    }));
});

describe('watchPeer (simulated)', () => {
  it('follows a linked peer through a pause, a reload and its end', () =>
    withRings({ ...WORLD, count: 5 }, async ([watcher, peer], sim) => {
      const states = statesOf(watcher, peer.id);
      await sim.sleep(3_000);
      expect(states.splice(0)).to.deep.equal(['alive']);
      sim.pause(peer, 5_000);
      await sim.sleep(10_000);
      expect(states.splice(0)).to.deep.equal(['suspected', 'alive']);
      sim.close(peer);
      await sim.sleep(1_000); // Otherwise the new run's link can arrive before the goodbye.
      const reloaded = await sim.reload(peer);
      await sim.sleep(5_000);
      expect(states.splice(0)).to.deep.equal(['gone', 'restarted']);
      sim.crash(reloaded);
      await sim.sleep(15_000);
      expect(states).to.deep.equal(['suspected', 'gone']);
    }));

  it('follows a peer without a link', () =>
    withRings({ ...WORLD, count: 20, slotCount: isLong ? 16 : 2 }, async (rings, sim) => {
      const pairs = rings.flatMap(a => rings.map(b => [a, b] as const));
      const [watcher, peer] = pairs.find(([a, b]) => a !== b && !isLinked(a, b))!;
      const states = statesOf(watcher, peer.id);
      await sim.sleep(3_000);
      expect(isLinked(watcher, peer)).to.equal(false);
      sim.crash(peer);
      await sim.sleep(15_000);
      await sim.reload(peer);
      await sim.sleep(10_000);
      expect(states).to.deep.equal(['alive', 'suspected', 'gone', 'restarted']);
    }));

  it('notifies each listener once, stops probing after the last one, and limits watches to 256', () =>
    withRings({ ...WORLD, count: 4 }, async ([watcher, peer], sim) => {
      const heard: string[] = [];
      const controller = new AbortController();
      const stop = watcher.watchPeer(peer.id, ({ state }) => heard.push(`first ${state}`));
      await sim.sleep(2_000);
      watcher.watchPeer(peer.id, ({ state }) => heard.push(`second ${state}`), controller);
      await sim.sleep(2_000);
      let probeCount = 0;
      sim.onSend.push((_, message) => {
        if (message.type === 'route.forward' && 'needsHandlers' in message.payload) probeCount += 1;
      });
      stop();
      await sim.sleep(2_000);
      expect(probeCount).to.be.above(0);
      controller.abort();
      await sim.sleep(1_000);
      probeCount = 0;
      sim.close(peer);
      await sim.sleep(5_000);
      expect([...heard, probeCount]).to.deep.equal(['first alive', 'second alive', 0]);

      for (let i = 0; i < 256; i++) watcher.watchPeer(`peer ${i}` as PeerId, () => {});
      await expectCode(() => statesOf(watcher, peer.id), 'busy');
    }));
});

describe('group members (simulated)', () => {
  it('reports joins, leaves and crashes, without delivering its checks as messages', () =>
    withRings({ ...WORLD, count: 6 }, async ([watcher, alice, bob, carol], sim) => {
      let messageCount = 0;
      for (const ring of [alice, bob, carol]) {
        ring.group('room').on('message', () => messageCount++);
      }
      await sim.sleep(2_000);
      const changes: unknown[] = [];
      const stop = watcher.group('room').on('memberschange', ({ joined, left }) => {
        changes.push({ joined, left });
      });
      await sim.sleep(3_000);
      await alice.group('room').leave();
      await sim.sleep(3_000);
      sim.crash(bob);
      await sim.sleep(20_000); // A third of the time after which a membership expires.
      expect(changes).to.deep.equal([
        { joined: [alice.id, bob.id, carol.id].sort(), left: [] },
        { joined: [], left: [alice.id] },
        { joined: [], left: [bob.id] },
      ]);
      expect(messageCount).to.equal(0);

      stop();
      await sim.sleep(3_000);
      let pollCount = 0;
      sim.onSend.push((_, message) => {
        if (message.type === 'route.forward' && 'wantsCheck' in message.payload) pollCount += 1;
      });
      await sim.sleep(5_000);
      expect(pollCount).to.equal(0);
    }));
});

describe('the context of a handler (simulated)', () => {
  it('aborts at the deadline of a question, at a freeze and at leave, but not after the reply', () =>
    withRings({ ...WORLD, count: 4 }, async ([caller, server], sim) => {
      const signals: AbortSignal[] = [];
      const merge = (a: number, b: number): number => a + b;
      caller.handle('h', () => 1, { merge });
      server.handle<boolean, number>(
        'h',
        (isQuick, _, { signal }) => (signals.push(signal), isQuick ? 1 : new Promise(() => {})),
        { merge },
      );
      const request = (isQuick: boolean) =>
        tabringCodeOf(caller.request(server.id, isQuick, { handler: 'h', timeoutMs: 5_000 }));
      await request(true);
      await caller.ask(false, { handler: 'h', timeoutMs: 2_000 });
      await sim.sleep(1_000);
      void request(false);
      await sim.sleep(500);
      sim.freeze(server, 1_000);
      await sim.sleep(8_000);
      void request(false);
      await sim.sleep(500);
      await server.leave();
      const codes = signals.map(({ reason }) => (reason as TabringError | undefined)?.code);
      expect(codes).to.deep.equal([undefined, 'timeout', 'aborted', 'left']);
    }));
});

describe('lineage (simulated)', () => {
  it('changes with a continuation and its merge, and voids versions and reads of the former one', () =>
    withRings({ ...WORLD, count: 4, join: CONTINUING }, async ([alice, bob], sim) => {
      const first = alice.lineage.id;
      await alice.put('a', 1);
      const events: LineageChangeEvent[] = [];
      alice.on('lineagechange', event => events.push(event));
      sim.partition([[alice.id]]);
      await sim.sleep(15_000);
      await alice.continueWithout();
      const second = alice.lineage.id;
      expect([alice.lineage.isContinuation, second === first]).to.deep.equal([true, false]);

      // Counters that are higher here than the key will have in the other lineage.
      for (let i = 0; i < 9; i++) await alice.put('b', i);
      const { version } = await alice.getVersioned('b');
      const merged = new Deferred<void>();
      const copying = alice.transaction(
        async tx => {
          tx.put('copy', (await tx.get('b')) ?? null);
          await merged.reached;
        },
        { timeoutMs: 120_000 },
      );
      expect(await bob.lineage.hasMerged(second)).to.equal(false);
      sim.heal();
      await new Promise(resolve => alice.on('lineagechange', resolve));
      expect(await bob.lineage.hasMerged(second)).to.equal(true);
      expect(events.map(({ previousId, lineage }) => [previousId, lineage.id])).to.deep.equal([
        [first, second],
        [second, first],
      ]);

      await bob.put('b', 'changed');
      expect((await bob.getVersioned('b')).version.counter).to.be.below(version.counter);
      merged.reach();
      await copying;
      expect(await bob.get('copy')).to.equal('changed');
      const stale = alice.transaction(tx => {
        tx.assume('b', version);
        tx.put('b', 'stale');
      });
      await expectCode(stale, 'conflict');
    }));
});

describe('metrics (simulated)', () => {
  it('count the late votes, wrong suspicions and traffic of each link', () =>
    withRings({ ...WORLD, count: 4 }, async ([ring, slow, other], sim) => {
      for (let i = 0; i < 20; i++) await ring.put('a', i);
      const linkTo = ({ id }: Tabring) => ring.metrics().links.find(({ peer }) => peer === id)!;
      const before = linkTo(slow);
      sim.pause(slow, 700);
      await ring.put('a', 'late');
      await sim.sleep(2_000);
      expect(linkTo(slow).lateVotes).to.be.above(before.lateVotes);
      sim.pause(slow, 6_000);
      await sim.sleep(8_000);
      expect([linkTo(slow).wrongSuspicions, linkTo(other).wrongSuspicions]).to.deep.equal([1, 0]);
      expect(linkTo(slow).messagesOut).to.be.above(before.messagesOut);
    }));
});
