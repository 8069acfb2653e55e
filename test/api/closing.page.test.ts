import { expect } from 'chai';
import { partsOfRings } from '../../src/api/tabring.ts';
import { drive } from '../../src/apps/drive/index.ts';
import type { JoinOptions } from '../../src/index.ts';
import { enter, keyOf } from '../../src/kit/memberships.ts';
import { asService } from '../../src/kit/transactions.ts';
import { collection } from '../../src/services/collections/index.ts';
import { openFiles } from '../../src/services/files/index.ts';
import { expectCode } from '../support/errors.ts';
import { until } from '../support/promises.ts';
import { join, leaveAll } from './rings.ts';

const doesAsk = (): boolean => !dispatchEvent(new Event('beforeunload', { cancelable: true }));

async function asksDuring(call: Promise<unknown>): Promise<boolean> {
  const didAsk = doesAsk();
  await call;
  expect(doesAsk(), 'asks afterwards').to.equal(false);
  return didAsk;
}

describe('the end of a ring in a page', function () {
  this.timeout(90_000);
  afterEach(leaveAll);

  it('gives its store, with its last write, to a join that follows at once', async () => {
    const first = await join({ store: 'indexeddb' });
    const saved = collection(first, 'notes').insert({ id: 'last' });
    void first.close();
    const next = await join({ network: first.network, store: 'indexeddb' });
    expect([first.status, next.id]).to.deep.equal(['left', first.id]);
    expect(await collection(next, 'notes').get('last')).to.deep.equal(await saved);
  });

  for (const isAdopted of [false, true]) {
    it(`keeps the data of ${isAdopted ? 'an adopted' : 'its own'} peer when it leaves it to a tab without a disk`, async () => {
      const first = await join({ store: 'indexeddb' });
      const { network } = first;
      await first.put('key', 'kept');
      const leaver = isAdopted ? await join({ network, store: 'indexeddb' }) : first;
      const visitor = await join({ network });
      if (isAdopted) {
        await first.close();
        await until(() => leaver.snapshot().hosted[0]?.status === 'serving');
      }
      await leaver.leave({ timeoutMs: 40_000 });
      expect(await visitor.get('key')).to.equal('kept');
      await visitor.close();
      const back = await join({ network, store: 'indexeddb', mayContinue: true });
      await until(() => back.missing?.canContinue === true);
      await back.continueWithout();
      expect(await back.get('key')).to.equal('kept');
    });
  }

  it("waits for a removed component's loop of reads and writes", async () => {
    const options: JoinOptions = { network: crypto.randomUUID(), store: 'memory' };
    const { promise: joined, resolve: listener } = Promise.withResolvers<void>();
    const membership = enter(keyOf(options), options, listener, { wish: { logoutCount: 0 } });
    await joined;
    const ring = membership.state.ring!;
    membership.remove(listener);
    // For longer than the second for which an idle ring stays.
    for (const untilMs = performance.now() + 2_500; performance.now() < untilMs;) {
      await ring.put('count', ((await ring.get<number>('count')) ?? 0) + 1);
    }
    await until(() => ring.status === 'left');
  });

  it('is not caused by a new label, which takes effect', async () => {
    const options: JoinOptions = { network: crypto.randomUUID(), store: 'memory', label: 'old' };
    const { promise: joined, resolve: listener } = Promise.withResolvers<void>();
    const membership = enter(keyOf(options), options, listener, { wish: { logoutCount: 0 } });
    await joined;
    const { supervisor } = partsOfRings.get(membership.state.ring!)!;
    membership.update(listener, { ...options, label: 'new' });
    await until(() => supervisor.session?.driver?.peer.roster.own.traits.label === 'new');
    membership.close();
  });
});

describe('the unload guard', function () {
  this.timeout(60_000);
  afterEach(leaveAll);

  it("asks during the application's writes, also if they fail", async () => {
    const ring = await join();
    const notes = collection(ring, 'notes');
    expect(await asksDuring(ring.put('key', 1))).to.equal(true);
    expect(await asksDuring(ring.transaction(tx => tx.put('key', 2)))).to.equal(true);
    expect(await asksDuring(notes.insert({ id: 'a' }))).to.equal(true);
    expect(await asksDuring(Promise.allSettled([notes.insert({ id: 'a' })]))).to.equal(true);
  });

  it("ignores reads and the library's writes", async () => {
    const ring = await join();
    expect(await asksDuring(ring.get('key'))).to.equal(false);
    expect(await asksDuring(collection(ring, 'notes').where({}).all())).to.equal(false);
    expect(await asksDuring(ring.put('tabring/own', 1))).to.equal(false);
    expect(await asksDuring(asService(ring).transaction(tx => tx.put('key', 1)))).to.equal(false);
  });

  it('is off with `confirmClose: false`, and in an always-on peer', async () => {
    for (const options of [{ confirmClose: false }, { role: 'always-on' }] as const) {
      const ring = await join(options);
      expect(await asksDuring(ring.put('key', 1))).to.equal(false);
    }
    const files = await openFiles(await join(), { confirmClose: false });
    expect(await asksDuring(drive(files, 'home').write('/a.txt', 'text'))).to.equal(false);
    await expectCode(join({ confirmClose: 'no' as never }), 'invalid-argument');
  });
});
