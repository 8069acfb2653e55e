// A group changes its secret. The tabs are simulated, and the server runs the real code of the vault.
import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { enter, keyOf } from '../../../src/kit/memberships.ts';
import { closedNetwork, closedNetworkFrom } from '../../../src/runtime/closed-network.ts';
import { changedSecret } from '../../../src/runtime/secrets/generated-secret.ts';
import { entryOf, contentsOf } from '../../../src/runtime/vault/log/log-content.ts';
import { NO_TAG, RecordCipher } from '../../../src/runtime/vault/log/record-cipher.ts';
import { serve } from '../../../src/services/access/gateway/index.ts';
import { actions, collection, outbox } from '../../../src/services/collections/index.ts';
import { SimulatedLog } from '../../../src/simulation/world/simulated-vault.ts';
import { isLong, long } from '../../support/scale.ts';
import { codeOf, DELAY_MS, type Home, HOME, inHome } from '../vault/home.ts';

type Note = { id: string; likes: number };

/** A browser's copy has a write after this time. */
const COPY_MS = 3_000;

const change = (ring: Tabring): Promise<string> => ring.changeSecret({ onSecret: () => {} });
const codesOf = (home: Home): string[] => [...new Set(home.problems.map(({ code }) => code))];

function boardOf(ring: Tabring) {
  const notes = collection<Note>(ring, 'notes', { offline: true });
  // A second commit of this action would show in the count.
  const { like } = actions(ring, 'board', {
    like: (tx, id: string) => notes.in(tx).update(id, old => ({ ...old, likes: old.likes + 1 })),
  });
  return { notes, like };
}

async function until(home: Home, isReached: () => boolean): Promise<void> {
  for (let waitedMs = 0; !isReached(); waitedMs += 10) {
    expect(waitedMs, String(isReached)).to.be.below(60_000);
    await home.sim.sleep(10);
  }
}

function folderOf({ sim }: Home): unknown {
  const { records, blobs, tokens } = sim.vault.log.copy();
  return { records, blobs, tokens };
}

describe('changeSecret', () => {
  it(
    'lets the others open the new link together, and none of them interrupts the vault',
    inHome(async home => {
      const { sim } = home;
      const [ann, ...others] = [await home.open(), await home.open(), await home.open()];
      await ann.put('k', 1);
      await sim.sleep(15_000);
      for (const ring of others) sim.close(ring);
      await sim.sleep(15_000);
      home.secret = await change(ann);
      await ann.put('k', 2);
      await sim.sleep(COPY_MS);
      const runners = new Set<unknown>();
      ann.on('ringchange', () => runners.add(ann.snapshot().vault?.runner));
      const back = await Promise.all(others.map(tab => home.open({}, tab)));
      expect(await Promise.all(back.map(ring => ring.get('k')))).to.eql([2, 2]);
      await sim.sleep(15_000);
      expect([...runners]).to.eql([ann.id]);
      // Their copies are of the new log, so one of them can bring it back alone.
      await home.night(ann, ...back);
      home.putBack();
      const alone = await home.open({}, back[0]);
      await until(home, () => alone.snapshot().vault?.status === 'unusable');
      await alone.continueWithout({ forGood: true });
      expect(await alone.get('k')).to.equal(2);
    }),
  );

  it(
    'shuts the old secret out, and commits each pending edit once with the new one',
    inHome(async home => {
      const { sim } = home;
      const ann = await home.open();
      await boardOf(ann).notes.insert({ id: 'bread', likes: 0 });
      const [bob, eve] = [await home.open({ onMajorityLoss: 'continue' }), await home.open()];
      const board = boardOf(bob);
      await board.notes.localRows();
      await board.like('bread').saved;
      await sim.sleep(15_000);
      sim.vault.cutOff.add(bob.id);
      sim.partition([[bob.id]]);
      await board.like('bread').saved;
      await board.like('bread').saved;

      const lineage = bob.lineage.id;
      const secret = await change(ann);
      await ann.put('later', 'after the change');
      expect(eve.snapshot()).to.include({ status: 'left', endedBy: 'secret-changed' });
      expect(await codeOf(eve.get('later'))).to.equal('secret-changed');
      sim.vault.cutOff.clear();
      sim.heal();
      await until(home, () => bob.status === 'left');
      expect(bob.lineage.id).to.equal(lineage);
      await home.night(ann, bob, eve);

      const before = folderOf(home);
      expect(await codeOf(home.open({}, bob))).to.equal('secret-changed');
      expect(await codeOf(home.open({}, eve))).to.equal('secret-changed');
      expect(await codeOf(home.open())).to.equal('secret-changed');
      expect(folderOf(home)).to.deep.equal(before);

      const back = await home.open({ secret }, bob);
      boardOf(back);
      await sim.sleep(10_000);
      expect(outbox(back).state.pending).to.deep.equal([]);
      await home.night(back);
      const fresh = await home.open({ secret });
      expect(await boardOf(fresh).notes.get('bread')).to.deep.equal({ id: 'bread', likes: 3 });
      expect(await fresh.get('later')).to.equal('after the change');
      expect(await fresh.conflicts()).to.deep.equal([]);
      expect(codesOf(home).filter(code => code !== 'signaling-unreachable')).to.deep.equal([
        'secret-changed',
      ]);
    }),
  );

  it(
    'lets a browser skip a secret, works without the server afterwards, and never goes back',
    inHome(async home => {
      const [ann, bob] = [await home.open(), await home.open()];
      await ann.put('k', 1);
      home.sim.close(bob);
      const second = await change(ann);
      const third = await change(ann);
      await home.sim.sleep(COPY_MS);
      expect(codesOf(home)).to.deep.equal([]);
      await home.night(ann);
      expect(await codeOf(home.open({ secret: second }, bob))).to.equal('secret-changed');
      const back = await home.open({ secret: third }, bob);
      expect(await back.get('k')).to.equal(1);
      await home.sim.sleep(15_000);
      await home.night(back);
      home.sim.stopSignaling();
      for (const secret of [HOME.secret, second]) {
        expect(await codeOf(home.open({ secret }, bob))).to.equal('secret-changed');
      }
      expect(await codeOf(home.open({ secret: third }))).to.equal('signaling-unreachable');
      const offline = await home.open({ secret: third }, bob);
      expect(await offline.get('k', { consistency: 'local' })).to.equal(1);
    }),
  );

  it(
    'has one winner among two calls at once',
    inHome(async home => {
      const rings = [await home.open(), await home.open()];
      const results = await Promise.all(rings.map(ring => codeOf(change(ring))));
      expect(results.map(result => result.slice(0, 8)).sort()).to.deep.equal([
        'resolved',
        'secret-c',
      ]);
    }),
  );

  it(
    'changes nothing without a vault, or if the application cannot store the secret',
    inHome(async home => {
      const ann = await home.open({ vault: false });
      expect(await codeOf(change(ann))).to.equal('invalid-argument');
      expect(await codeOf(ann.changeSecret({} as never))).to.equal('invalid-argument');
      await home.open();
      await home.sim.sleep(5_000);
      let secret = '';
      const onSecret = (given: string): Promise<void> => {
        secret = given;
        return Promise.reject(Object.assign(new Error('no room'), { code: 'own' }));
      };
      expect(await codeOf(ann.changeSecret({ onSecret }))).to.equal('own');
      await ann.put('k', 1);
      expect(await codeOf(home.open({ secret }))).to.equal('secret-unknown');
      expect(await codeOf(home.open({ secret: secret.slice(0, -1) }))).to.equal('secret-damaged');
    }),
  );

  it(
    'is refused while an always-on peer has a part of the majority',
    inHome(async home => {
      const ann = await home.open();
      await ann.put('k', 1);
      await home.open({ role: 'always-on' });
      await home.sim.sleep(30_000);
      expect(await codeOf(change(ann))).to.equal('vault-refused');
      expect(await ann.get('k')).to.equal(1);
    }),
  );

  it(
    'goes on past its default timeout while the upload moves',
    inHome(async home => {
      const ann = await home.open();
      for (let i = 0; i < 8; i++) {
        await ann.put(`k${i}`, ann.environment.randomBytes(new Uint8Array(60_000)));
      }
      home.sim.vault.kbps.up = 50;
      const startMs = home.sim.nowMs;
      await change(ann);
      expect(home.sim.nowMs - startMs).to.be.above(70_000);
    }),
  );

  it(
    'makes gateways wait for a review, and then gives them a new address once',
    inHome(async home => {
      const ann = await home.open();
      const gateway = await serve(ann, { rules: [] });
      const { address } = await gateway.create();
      await change(ann);
      await until(home, () => gateway.status === 'needs-review');
      const resumed = await gateway.resume();
      expect(resumed.address).not.to.equal(address);
      expect(await gateway.resume()).to.deep.equal(resumed);
      expect([gateway.status, gateway.address]).to.deep.equal(['serving', resumed.address]);
    }),
  );

  it(
    'gives the hooks an error in place of the ring',
    inHome(async home => {
      const ann = await home.open();
      const membership = enter(keyOf(HOME), HOME, () => {}, {
        wish: { logoutCount: 0 },
        join: () => home.open(),
      });
      await until(home, () => membership.state.ring !== null);
      await change(ann);
      await until(home, () => membership.state.ring === null);
      membership.close();
      expect(membership.state.error?.code).to.equal('secret-changed');
    }),
  );

  for (const fault of ['tab', 'server'] as const) {
    (fault === 'server' ? long(it) : it)(
      `leaves one secret that works if the ${fault} crashes at any step`,
      async () => {
        const seen = new Set<string>();
        const stepMs = isLong ? DELAY_MS : 4 * DELAY_MS;
        // The last run crashes after the call has ended.
        for (let delayMs = 5; !seen.has('done'); delayMs += stepMs) {
          await inHome(async home => {
            const ann = await home.open();
            await ann.put('k', 1);
            let [next, result] = ['', ''];
            const onSecret = (secret: string): void => void (next = secret);
            void codeOf(ann.changeSecret({ onSecret })).then(code => (result = code));
            await home.sim.sleep(delayMs);
            const isDone = result !== '';
            if (fault === 'server') {
              home.sim.stopSignaling();
              home.sim.startSignaling();
              await until(home, () => result !== '');
            }
            home.sim.crash(ann);
            // As the guide says: the old secret first, and the new one after `secret-changed`.
            const old = await codeOf(home.open({}, ann).then(ring => ring.get('k')));
            const isChanged = old === 'secret-changed';
            if (!isChanged) expect(old).to.equal('resolved to 1');
            const fresh = home.open({ secret: next }, isChanged ? ann : undefined);
            const expected = isChanged ? 'resolved to 1' : 'secret-unknown';
            expect(await codeOf(fresh.then(ring => ring.get('k'))), `${delayMs} ms`).to.equal(
              expected,
            );
            if (result && result !== 'outcome-unknown') {
              expect(result.startsWith('resolved'), `${result} at ${delayMs} ms`).to.equal(
                isChanged,
              );
            }
            seen.add(isDone ? 'done' : isChanged ? 'new' : 'old');
          })();
        }
        expect([...seen]).to.deep.equal(['old', 'new', 'done']);
      },
    );
  }
});

describe('a forged secret with the right derived name', () => {
  const first = closedNetworkFrom(new Uint8Array(32));
  const forged = changedSecret(HOME.network, new Uint8Array(16), first.network.slice(-64));

  /** Makes the server accept the forged token, and serve a log with these earlier roots. */
  async function helpForger(home: Home, earlier: readonly Uint8Array[]): Promise<void> {
    const {
      network,
      vaultKeys: keys,
      vaultToken,
      root,
    } = await closedNetwork(HOME.network, forged);
    const environment = {
      randomBytes: <T>(bytes: T): T => bytes,
      external: <T>(work: Promise<T>) => home.sim.external(work),
    };
    const [content] = contentsOf([entryOf('log', 'roots', [...earlier, root])]);
    const cipher = new RecordCipher({ environment, network, keys });
    const records = [await cipher.seal(content!, { number: 1, previous: NO_TAG })];
    home.putBack(Object.assign(new SimulatedLog(), { records, tokens: [vaultToken] }));
  }

  it(
    'opens no store, even with a server that helps it',
    inHome(async home => {
      const ann = await home.open();
      await ann.put('k', 1);
      await home.night(ann);
      const folder = home.sim.vault.log.copy();
      const attempt = (): Promise<string> => codeOf(home.open({ secret: forged }, ann));
      expect(await attempt()).to.equal('secret-unknown');
      home.putBack();
      expect(await attempt()).to.equal('secret-unknown');
      home.putBack(Object.assign(folder.copy(), { tokens: [] }));
      expect(await attempt()).to.equal('secret-unknown');
      for (const earlier of [[], [new Uint8Array(32).fill(1)]]) {
        await helpForger(home, earlier);
        expect(await attempt()).to.equal('secret-unknown');
      }
      home.putBack(folder);
      expect(await (await home.open({}, ann)).get('k')).to.equal(1);
    }),
  );

  it(
    'does not even if the forger knows the former secret',
    inHome(async home => {
      const ann = await home.open();
      await change(ann);
      await home.night(ann);
      await helpForger(home, [first.root]);
      expect(await codeOf(home.open({ secret: forged }, ann))).to.equal('secret-unknown');
      // The forgery is good enough for a browser that has only known that former secret.
      expect(await codeOf(home.open({ secret: forged }))).not.to.equal('secret-unknown');
    }),
  );
});

describe('a folder from before the change', () => {
  const rowsOf = (ring: Tabring) => collection(ring, 'rows');

  /** Writes until the log has dropped all records that it has now. */
  async function compact({ sim }: Home, ring: Tabring): Promise<void> {
    for (const { last } = sim.vault.log; sim.vault.log.first <= last; await sim.sleep(2_000)) {
      await ring.put('ballast', new Uint8Array(150_000));
      await ring.delete('ballast');
    }
  }

  for (const isCompacted of [false, true]) {
    (isCompacted ? long(it) : it)(
      `is changed again, and its later writes are only listed${isCompacted ? ', also without a common state' : ''}`,
      inHome(async home => {
        const [ann, eve] = [await home.open(), await home.open()];
        await rowsOf(ann).insertAll(['changed', 'deleted', 'same'].map(id => ({ id })));
        await Promise.all([ann.put('changed', 1), ann.put('deleted', 1)]);
        await home.sim.sleep(15_000);
        home.sim.close(eve);
        const folder = home.sim.vault.log.copy();
        const secret = await change(ann);
        await ann.put('of Ann', 1);
        if (isCompacted) await compact(home, ann);
        await home.sim.sleep(COPY_MS);
        await home.night(ann);

        home.putBack(folder);
        const revived = await home.open({}, eve);
        await rowsOf(revived).update('changed', { by: 'Eve' });
        await rowsOf(revived).delete('deleted');
        await rowsOf(revived).insert({ id: 'new' });
        await Promise.all([
          revived.put('changed', 2),
          revived.delete('deleted'),
          revived.put('new', 2),
        ]);
        if (isCompacted) await compact(home, revived);
        expect(await codeOf(home.open({ secret }))).to.equal('secret-unknown');

        const hook = (): never => expect.fail('no hook decides');
        const back = await home.open({ secret, onMerge: hook, onLineageConflict: hook }, ann);
        await rowsOf(back).ready();
        await home.sim.sleep(5_000);
        expect(revived.status).to.equal('left');
        await home.night(back, revived);
        // Eve's browser has the revived log as its copy.
        for (const ring of [await home.open({ secret }, eve), await home.open({ secret })]) {
          await home.sim.sleep(15_000);
          const rows = await rowsOf(ring).where({}).all();
          expect(rows).to.deep.equal(['changed', 'deleted', 'same'].map(id => ({ id })));
          const values = await Promise.all(
            ['changed', 'deleted', 'new', 'of Ann'].map(key => ring.get(key)),
          );
          expect(values).to.deep.equal([1, 1, undefined, 1]);
          const listed = (await ring.conflicts()).map(({ kind, key, other }) => [kind, key, other]);
          expect(listed).to.have.deep.members([
            ['key', 'changed', 2],
            ['key', 'deleted', undefined],
            ['key', 'new', 2],
            ['row', 'changed', { id: 'changed', by: 'Eve' }],
            ['row', 'deleted', undefined],
            ['row', 'new', { id: 'new' }],
            ...(isCompacted ? [['key', 'of Ann', undefined]] : []),
          ]);
        }
      }),
    );
  }

  it(
    'is changed again by tabs that have stayed open, and all their writes stay',
    inHome(async home => {
      const ann = await home.open();
      const folder = home.sim.vault.log.copy();
      const secret = await change(ann);
      const bob = await home.open({ secret });
      await Promise.all([ann.put('a', 1), bob.put('b', 1)]);
      await home.sim.sleep(15_000);
      home.putBack(folder);
      await home.sim.sleep(20_000);
      expect(await Promise.all([ann.get('b'), bob.get('a')])).to.deep.equal([1, 1]);
      expect(await ann.conflicts()).to.deep.equal([]);
      expect(await codeOf(home.open())).to.equal('secret-changed');
    }),
  );

  it(
    'is not needed to shut the old secret out after a lost folder has been mended',
    inHome(async home => {
      const ann = await home.open();
      const secret = await change(ann);
      await ann.put('k', 1);
      await home.sim.sleep(COPY_MS);
      await home.night(ann);
      home.putBack();
      const back = await home.open({ secret }, ann);
      await home.sim.sleep(5_000);
      await back.continueWithout({ forGood: true });
      expect(await codeOf(home.open())).to.equal('secret-changed');
      expect(await (await home.open({ secret })).get('k')).to.equal(1);
    }),
  );
});
