import { expect } from 'chai';
import {
  Tabring,
  type MembersChangeEvent,
  type PeerState,
  type TabringError,
} from '../../src/index.ts';
import { sharedTime } from '../../src/kit/time/index.ts';
import { expectCode, tabringCodeOf } from '../support/errors.ts';
import { join, leaveAll, pair } from './rings.ts';

/** The hooks in a real page. `test/core/scenario/hooks.sim.test.ts` has the cases that need faults or time. */
describe('the hooks for layers', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('call back after a delay, unless cancelled', async () => {
    const ring = await join();
    const calls: string[] = [];
    ring.after(1, () => calls.push('cancelled'))();
    ring.after(5, () => calls.push('first'));
    await new Promise<void>(resolve => ring.after(30, resolve));
    expect(calls).to.deep.equal(['first']);
    await expectCode(() => ring.after(NaN, () => {}), 'invalid-argument');
    await expectCode(() => ring.after(1, null!), 'invalid-argument');
  });

  it('share the time of a member with a guest, and store the running time until a logout', async () => {
    const member = await join({ store: 'indexeddb' });
    const guest = await join({ network: member.network, role: 'guest' });
    guest.environment.wallMs = () => Date.now() + 86_400_000;
    await sharedTime(guest).ready();
    expect(sharedTime(guest).now()).to.be.closeTo(Date.now(), 5_000);

    await sharedTime(member).ready();
    const key = `${member.storagePrefix}time`;
    expect(localStorage.getItem(key)).to.contain('ranMs');
    await Tabring.forget({ network: member.network });
    expect(localStorage.getItem(key)).to.equal(null);
  });

  it('commit on an assumed version until the key changes', async () => {
    const [alice, bob] = await pair();
    const { value, version } = await alice.getVersioned('n');
    expect(value).to.equal(undefined);
    const first = await alice.commit(tx => {
      tx.assume('n', version);
      tx.put('n', 1);
      tx.partition('p').put('row', 2);
      return 'done';
    });
    expect(first.result).to.equal('done');
    expect(await bob.getVersioned('n')).to.deep.equal({ value: 1, version: first.versionOf('n') });
    const row = await bob.partition('p').getVersioned('row');
    expect(row).to.deep.equal({ value: 2, version: first.versionOf('p', 'row') });
    expect(first.versionOf('other')).to.equal(undefined);

    await bob.partition('p').put('row', 3);
    const stale = alice.transaction(tx => {
      tx.partition('p').assume('row', row.version);
      tx.put('n', 4);
    });
    await expectCode(stale, 'conflict');
    expect(await bob.get('n')).to.equal(1);
  });

  it('refuse a version of another key, and one that was changed', async () => {
    const ring = await join();
    const { version } = await ring.getVersioned('a');
    const assuming = (key: string, given: unknown) =>
      ring.transaction(tx => tx.assume(key, given as typeof version));
    await expectCode(assuming('b', version), 'invalid-argument');
    for (const wrong of [{ ...version, counter: 9 }, version.counter, undefined, { tag: 1 }]) {
      await expectCode(assuming('a', wrong), 'invalid-argument');
    }
    await assuming('a', JSON.parse(JSON.stringify(version)));
  });

  it('report the size of a partition', async () => {
    const [alice, bob] = await pair();
    expect(await bob.partition('p').size()).to.deep.equal({ rows: 0, bytes: 0 });
    await Promise.all(['a', 'b', 'c'].map(key => alice.partition('p').put(key, 'x'.repeat(100))));
    await alice.partition('p').delete('b');
    const { rows, bytes } = await alice.partition('p').size();
    expect(rows).to.equal(2);
    expect(bytes).to.be.within(200, 220);
  });

  it('abort a handler at the deadline of its request', async () => {
    const [alice, bob] = await pair();
    const ended = new Promise<{ code: string; leftMs: number }>(resolve =>
      bob.handle((_, __, { signal, deadlineMs }) => {
        const leftMs = deadlineMs - bob.environment.now();
        signal.onabort = () => resolve({ code: (signal.reason as TabringError).code, leftMs });
        return new Promise<null>(() => {});
      }),
    );
    await tabringCodeOf(alice.request(bob.id, null, { timeoutMs: 1_000 }));
    const { code, leftMs } = await ended;
    expect(code).to.equal('timeout');
    expect(leftMs).to.be.at.most(1_000);
  });

  it('list the members of a group, and report changes', async () => {
    const [alice, bob] = await pair();
    const room = alice.group('room');
    const change = () =>
      new Promise<MembersChangeEvent>(resolve => room.on('memberschange', resolve));
    await bob.group('room').join();
    expect(await room.members()).to.deep.equal([bob.id]);
    expect((await change()).joined).to.deep.equal([bob.id]);
    const next = change();
    await bob.group('room').leave();
    expect(await next).to.deep.include({ members: [], joined: [], left: [bob.id] });
  });

  it('watch a peer until it is gone', async () => {
    const [alice, bob] = await pair();
    const states: PeerState[] = [];
    await new Promise<void>(resolve =>
      alice.watchPeer(bob.id, ({ state }) => {
        if (state !== 'suspected') states.push(state);
        if (state === 'alive') void bob.leave();
        if (state === 'gone') resolve();
      }),
    );
    expect(states).to.deep.equal(['alive', 'gone']);
  });

  it('name one lineage in all tabs of a network', async () => {
    const [alice, bob] = await pair();
    const stranger = await join();
    expect(bob.lineage).to.include({ id: alice.lineage.id, isContinuation: false });
    expect(await bob.lineage.hasMerged(alice.lineage.id)).to.equal(true);
    expect(await bob.lineage.hasMerged(stranger.lineage.id)).to.equal(false);
    await expectCode(bob.lineage.hasMerged('no id'), 'invalid-argument');
  });

  it('let a put overtake a background import', async () => {
    const ring = await join();
    const keys = Array.from({ length: 2_000 }, (_, i) => `import ${i}`);
    const imports = keys.map(key => ring.put(key, 0, { priority: 'background' }));
    await ring.put('typed', 1);
    expect(ring.metrics().calls.background.writes.waiting).to.be.above(0);
    await Promise.all(imports);
    await expectCode(ring.get('a', { priority: 'low' as never }), 'invalid-argument');
  });

  it('measure links, slots and the lag of the page', async () => {
    const [alice, bob] = await pair();
    await alice.put('a', 'x'.repeat(1_000));
    alice.metrics();
    const blockedMs = performance.now() + 300;
    while (performance.now() < blockedMs);
    await new Promise<void>(resolve => alice.after(20, resolve));
    const metrics = alice.metrics();
    expect(structuredClone(metrics)).to.deep.equal(metrics);
    expect(metrics.lagMs).to.be.above(150);
    expect(metrics.browser).to.equal(bob.metrics().browser);
    expect(metrics.calls.normal.writes).to.include({ started: 1, waiting: 0 });
    expect(metrics.traffic.messagesOut).to.be.above(0);
    expect(metrics.links.map(({ peer }) => peer)).to.deep.equal([bob.id]);
    expect(metrics.links[0]?.bytesOut).to.be.within(1, metrics.traffic.bytesOut);
    const slots = [...metrics.slots, ...bob.metrics().slots];
    expect(slots.some(({ bytes, requests }) => bytes > 1_000 && requests > 0)).to.equal(true);
  });
});
