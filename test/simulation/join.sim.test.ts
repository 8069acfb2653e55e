import { expect } from 'chai';
import * as v from 'valibot';
import { collection, importFile, Presence, sql } from '../../src/services/collections/index.ts';
import { Tabring, type JoinOptions } from '../../src/index.ts';
import { Simulation, type SimulationOptions } from '../../src/simulation/index.ts';
import { errorOf } from '../support/errors.ts';

const JOIN = { network: 'test', role: 'member' } as const;

function simulate(options: Partial<SimulationOptions> = {}): Simulation {
  return new Simulation({ seed: 1, slotCount: 16, ...options });
}

/** Drives a test on a settled ring of this many tabs. */
async function withRings<T>(
  count: number,
  test: (sim: Simulation, ...rings: [Tabring, Tabring, Tabring, ...Tabring[]]) => Promise<T>,
  options: Partial<JoinOptions> = {},
): Promise<T> {
  const sim = simulate({ hasCodec: count <= 3 }); // The larger rings run for minutes.
  return sim.drive(async () => {
    const rings = [];
    for (let i = 0; i < count; i++) rings.push(await sim.join({ ...JOIN, ...options }));
    await sim.sleep(5_000);
    return test(sim, ...(rings as [Tabring, Tabring, Tabring]));
  });
}

const realPause = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms));

describe('Simulation.join', () => {
  it('returns a Tabring outside drive too, with the options of the page', async () => {
    const sim = simulate();
    const options = { network: 'test', replicationDegree: 3, label: 'Ann', version: '7' };
    const [a, b] = await Promise.all([sim.join(options), sim.join(options)]);
    expect(a).to.be.instanceOf(Tabring);
    expect([b.status, b.role, b.snapshot().replicas.degree]).to.deep.equal(['joined', 'auto', 3]);
    await sim.drive(() => sim.sleep(1_000)); // A join ends before the neighbours know of it.
    const members = await sim.drive(() => a.survey());
    expect(members.map(({ version }) => version)).to.deep.equal(['7', '7']);
    expect(sim.tabOf(a).profile.label).to.equal('Ann');
  });

  it('carries data, observations, requests, questions, groups and media', () =>
    withRings(3, async (sim, a, b, c) => {
      const seen: unknown[] = [];
      b.observe('key', value => seen.push(value));
      await a.put('key', 1);
      await sim.sleep(500);
      b.on('message', ({ payload }) => seen.push(payload));
      await a.send(b.id, 'media', { channel: 'media' });
      b.group('room').on('message', ({ payload }) => seen.push(payload));
      await sim.sleep(500);
      await c.group('room').publish('group');
      await sim.sleep(500);
      expect(seen).to.deep.equal([1, 'media', 'group']);
      b.handle<number, number>(number => number + 1);
      expect(await a.request(b.id, 1)).to.equal(2);
      for (const ring of [a, b, c]) ring.handle('count', () => 1, { merge: (x, y) => x + y });
      expect(await a.ask(null, { handler: 'count' })).to.include({ answer: 3 });
      expect(a.snapshot().counters['bytesIn']).to.be.above(0);
      expect((await a.export()).size).to.be.above(100);
    }));

  it('times calls out in virtual time', () =>
    withRings(2, async (sim, a, b) => {
      b.handle(() => new Promise(() => {}));
      const startMs = sim.nowMs;
      const error = await errorOf(a.request(b.id, null, { timeoutMs: 20_000 }));
      expect(error.code).to.equal('timeout');
      expect(sim.nowMs - startMs).to.be.within(19_000, 21_000);
    }));

  it('stops a crashed page for good, and reloads it with the same disk', () =>
    withRings(1, async (sim, ring) => {
      await ring.put('key', 'kept');
      const after: string[] = [];
      ring.environment.after(10, () => after.push('timer'));
      const call = ring.get('key').finally(() => after.push('call'));
      sim.crash(ring);
      expect(await sim.whileOpen(ring, call)).to.equal(undefined);
      const again = await sim.reload(ring);
      void ring.put('key', 'from the crashed page');
      void ring.leave();
      await sim.sleep(20_000);
      expect([again.id, await again.get('key'), after]).to.deep.equal([ring.id, 'kept', []]);
      expect([sim.isOpen(ring), sim.isOpen(again)]).to.deep.equal([false, true]);
    }));

  it('saves no offline edit of a page that has ended', () =>
    withRings(1, async (sim, first) => {
      let ring = first;
      for (const end of ['crash', 'close'] as const) {
        const notes = collection(ring, 'notes', { offline: true });
        await notes.localRows();
        sim[end](ring);
        const outcome = await Promise.race([notes.insert({ id: end }), sim.sleep(3_000)]);
        ring = await sim.reload(ring);
        const again = collection(ring, 'notes', { offline: true });
        expect([outcome, await again.get(end)]).to.deep.equal([undefined, undefined]);
      }
    }));

  it('opens a tab during a partition among those in no group', () =>
    withRings(3, async (sim, a, b) => {
      sim.partition([[a.id]]);
      await sim.sleep(20_000);
      for (let count = 0; count < 5; count++) {
        const late = await sim.join(JOIN);
        expect(sim.sideOf(sim.tabOf(late))).to.equal(sim.sideOf(sim.tabOf(b)));
      }
    }));

  it('cuts a tab off from the vault and its peer, also when it continues under a new id', () =>
    withRings(
      2,
      async (sim, ann, bob) => {
        await ann.put('k', 'old');
        await sim.sleep(10_000);
        sim.partition([[bob.id]]);
        sim.vault.cutOff.add(bob.id);
        await sim.sleep(30_000);
        expect(bob.missing?.reason).to.equal('majority');
        const former = sim.tabOf(bob);
        await bob.continueWithout();
        await bob.put('k', 'new');
        sim.partition([[bob.id]]);
        expect(former.id).to.not.equal(bob.id);
        expect(sim.sideOf(former)).to.equal(sim.sideOf(sim.tabOf(bob)));
        // While Ann's page loads, Bob's tab would run the vault.
        const reloaded = await sim.reload(ann);
        await sim.sleep(20_000);
        expect([await reloaded.get('k'), await bob.get('k')]).to.deep.equal(['old', 'new']);
      },
      { vault: true, secret: 'the secret of this group', mayContinue: true },
    ));

  it('loses a store in memory with its page', () =>
    withRings(
      1,
      async (sim, ring) => {
        await ring.put('key', 'lost');
        const again = await sim.reload(ring);
        expect(again.id).not.to.equal(ring.id);
        expect(await again.get('key')).to.equal(undefined);
      },
      { store: 'memory' },
    ));

  it('hands data over when a tab leaves', () =>
    withRings(2, async (sim, a, b) => {
      await a.put('key', 1);
      await a.leave();
      expect((await errorOf(a.get('key'))).code).to.equal('left');
      expect(await b.get('key')).to.equal(1);
      expect((await sim.reload(a)).id).not.to.equal(a.id);
    }));

  it('refuses writes in a minority, and serves them after the partition has healed', () =>
    withRings(4, async (sim, a, b) => {
      sim.partition([[a.id]]);
      await sim.sleep(30_000);
      await b.put('key', 'majority');
      expect((await errorOf(a.put('key', 'minority'))).code).to.equal('no-majority');
      sim.heal();
      await sim.sleep(30_000);
      expect([a.status, await a.get('key')]).to.deep.equal(['joined', 'majority']);
    }));

  it('continues without a majority, also after a reload, and merges when it is back', () =>
    withRings(
      4,
      async (sim, a, b) => {
        await a.put('old', 1);
        await sim.sleep(1_000);
        const formerId = a.id;
        sim.partition([[a.id]]);
        await sim.sleep(30_000);
        await a.continueWithout();
        expect(a.id).not.to.equal(formerId);
        await Promise.all([a.put('a', 2), b.put('b', 3)]);
        const again = await sim.reload(a);
        expect(again.snapshot().hosted.map(({ id }) => id)).to.deep.equal([formerId]);
        sim.heal();
        await sim.sleep(90_000);
        for (const ring of [again, b]) {
          const values = await Promise.all(['old', 'a', 'b'].map(key => ring.get(key)));
          expect(values).to.deep.equal([1, 2, 3]);
        }
        expect([again.snapshot().hosted, sim.liveCount]).to.deep.equal([[], 4]);
      },
      { mayContinue: true },
    ));

  it('holds the timers of a paused or frozen page, and rejoins after a freeze', () =>
    withRings(3, async (sim, a, b) => {
      const [startMs, firedMs, statuses] = [sim.nowMs, [] as number[], [] as string[]];
      for (const { environment } of [a, b]) {
        environment.after(10, () => firedMs.push(Math.round(sim.nowMs - startMs)));
      }
      b.on('statuschange', ({ status }) => statuses.push(status));
      sim.pause(a, 1_000);
      sim.freeze(b, 2_000);
      await sim.sleep(10_000);
      expect(firedMs).to.deep.equal([1_000, 2_000]);
      expect(statuses).to.deep.equal(['paused', 'joining', 'joined']);
    }));

  it('reports a full disk', () =>
    withRings(1, async (sim, ring) => {
      sim.tabOf(ring).store.isFull = true;
      expect((await errorOf(ring.put('key', 1))).code).to.equal('store-full');
    }));

  it('runs the application again in a restarted tab', async () => {
    const sim = simulate();
    const loads: unknown[] = [];
    sim.application = async tab => {
      const ring = await sim.join(JOIN, { tab });
      loads.push(await ring.get('loads'));
      await ring.put('loads', loads.length);
    };
    await sim.drive(async () => {
      const tab = sim.addPeer();
      await sim.sleep(1_000);
      sim.restart(tab);
      await sim.sleep(5_000);
    });
    expect(loads).to.deep.equal([undefined, 1]);
  });

  it('repeats a run with collections, which load code and read files in real time', async () => {
    const run = () =>
      withRings(3, async (sim, a, b) => {
        const options = { row: v.object({ id: v.string(), text: v.string() }), search: ['text'] };
        const [mine, yours] = [a, b].map(ring => collection(ring, 'notes', options as never));
        const rooms = [a, b].map(ring => new Presence(ring, 'room', ring.id));
        for (const room of rooms) room.listen(() => {});
        await importFile(mine!, new Blob(['id,text\n1,milk\n2,bread']));
        expect((await yours!.search('milk')).hits).to.have.length(1);
        expect(await sql`SELECT count(*) AS n FROM ${yours}`).to.deep.equal([{ n: 2 }]);
        expect(rooms[0]!.others.map(({ state }) => state)).to.deep.equal([b.id]);
        return [sim.traceHash, sim.nowMs, a.environment.random()];
      });
    expect(await run()).to.deep.equal(await run());
  });

  it('rejects what it cannot simulate, and what Tabring.join rejects', async () => {
    const sim = simulate();
    const codeOf = async (options: unknown) => (await errorOf(sim.join(options as never))).code;
    expect(await codeOf({ ...JOIN, role: 'guest' })).to.equal('nobody-there');
    expect(await codeOf({ ...JOIN, signal: AbortSignal.abort() })).to.equal('aborted');
    const ring = await sim.join(JOIN);
    const invalid = [undefined, { network: '' }, { network: 'other' }, { ...JOIN, secret: 'abc' }];
    for (const options of [...invalid, { ...JOIN, store: { open() {} } }]) {
      expect(await codeOf(options)).to.equal('invalid-argument');
    }
    sim.setSlowness(1_000);
    expect(await codeOf({ ...JOIN, timeoutMs: 100 })).to.equal('timeout');
    expect(sim.livePeers).to.deep.equal([sim.tabOf(ring)]);
  });
});

describe('Simulation.drive', () => {
  it('stops virtual time during external work, and delivers results in the order of the calls', async () => {
    const sim = simulate();
    const order: number[] = [];
    const wait = (ms: number) => sim.external(realPause(ms)).then(() => order.push(ms));
    await sim.drive(() => Promise.all([wait(20), wait(1)]));
    expect([order, sim.nowMs]).to.deep.equal([[20, 1], 0]);
  });

  it('rejects with an error of a timer or an observer', async () => {
    const mistake = new Error('a mistake');
    const fail = (): never => {
      throw mistake;
    };
    const starts = [
      (ring: Tabring) => ring.environment.after(1, fail),
      (ring: Tabring) => ring.observe('key', fail),
    ];
    for (const start of starts) {
      const run = withRings(1, async (sim, ring) => {
        start(ring);
        await ring.put('key', 1);
        await sim.sleep(1_000);
      });
      expect(await errorOf(run)).to.equal(mistake);
    }
  });

  it('says why a test would hang', async () => {
    const sim = simulate();
    const ring = await sim.join(JOIN);
    expect((await errorOf(ring.get('key'))).message).to.match(/inside simulation\.drive/);
    expect((await errorOf(sim.sleep(1))).message).to.match(/inside simulation\.drive/);
    expect(() => sim.run(1)).to.throw(/simulation\.sleep/);
    sim.crash(ring);
    const hanging = sim.drive(() => ring.get('key'), { withinMs: 60_000 });
    expect((await errorOf(hanging)).message).to.match(/within 60000 ms.*crashed tab/);
  });
});
