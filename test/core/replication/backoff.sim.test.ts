// A page that waits for a majority sends at most twice as much as one that works, and continues as soon as an owner
// returns. Each story crashes three of the four owners of a key, and counts bytes, messages or virtual time.
import assert from 'node:assert/strict';
import { describe, it } from 'mocha';
import type { ReplicaKeeper } from '../../../src/core/replication/replica-keeper.ts';
import type { JoinOptions, Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { olderCores } from '../../support/older-core.ts';
import { isLong, long } from '../../support/scale.ts';
import { JOIN, NETWORK, SPREAD, until, withRings, type RingsOptions } from '../../support/world.ts';

const KEY = 'title';
const MINUTE_MS = 60_000;

/** The pauses between roll calls have their full length after about one minute. */
const AWAY_MS = (isLong ? 10 : 2) * MINUTE_MS;

type Story = {
  readonly sim: Simulation;
  /** The owners of `KEY` that the story takes away. */
  readonly leaving: readonly Tabring[];
  readonly staying: readonly Tabring[];
};

const COMPACT_RING = { count: 7, join: JOIN };
const SPREAD_RING = { count: 12, join: SPREAD };

function keeperOf(sim: Simulation, ring: Tabring): ReplicaKeeper {
  return sim.tabOf(ring).peer!.keeper!;
}

function play(
  options: RingsOptions & { readonly join: JoinOptions; readonly leavingCount?: number },
  story: (story: Story) => Promise<void>,
): Promise<void> {
  const { leavingCount = 3, ...ofRings } = options;
  // Three of four owners leave, so that a small ring still has tabs without a cell.
  const defaults = {
    degree: 4,
    slotCount: 128,
    network: NETWORK,
    settleMs: 30_000,
    withinMs: 20 * MINUTE_MS,
  };

  return withRings({ ...defaults, ...ofRings }, async (rings, sim) => {
    await rings[0].put(KEY, 'first');

    const slot = keeperOf(sim, rings[0]).placement.slotOf(KEY);
    const owners = rings.filter(ring => keeperOf(sim, ring).slot(slot)?.cells.size);
    assert.equal(owners.length, 4);

    const leaving = owners.slice(0, leavingCount);
    await story({ sim, leaving, staying: rings.filter(ring => !leaving.includes(ring)) });
  });
}

function crash({ sim, leaving }: Story): void {
  for (const ring of leaving) sim.crash(ring);
}

/** The bytes that the staying pages send in a second, on average over this time. */
async function rateOver({ sim, staying }: Story, forMs: number): Promise<number> {
  const sent = (): number =>
    staying.reduce((sum, ring) => sum + ring.metrics({ slots: false }).traffic.bytesOut, 0);

  const before = sent();
  await sim.sleep(forMs);
  return Math.round((1_000 * (sent() - before)) / forMs);
}

/** Repeats a call for as long as the story lasts. It fails while the page waits. */
function keepCalling(sim: Simulation, call: () => Promise<unknown>): void {
  const next = (): void => sim.after(2_000, () => void call().then(next, next));
  next();
}

function observe(ring: Tabring): void {
  for (const key of [KEY, 'status', 'likes']) ring.observe(key, () => {});

  const posts = collection(ring, 'posts', { indexes: { byTime: ['at'] }, onError() {} });
  const query = posts.where({}).orderBy('at');
  query.observe(() => {}, { onError() {} });
}

/** The virtual time from the return of the owners until all pages have read, and observed a write. */
async function recoveryMs({ sim, staying }: Story, comeBack: () => void): Promise<number> {
  const seen = new Set<Tabring>();
  for (const ring of staying) {
    ring.observe(KEY, value => {
      if (value === 'second') seen.add(ring);
    });
  }
  const patiently = { timeoutMs: 2 * MINUTE_MS };
  const reads = staying.map(ring => ring.get(KEY, patiently));
  const write = staying[0]!.put(KEY, 'second', patiently);
  await sim.sleep(20_000);

  const backMs = sim.nowMs;
  comeBack();
  await Promise.all([...reads, write]);
  await until(sim, () => seen.size === staying.length, { everyMs: 50 });
  return sim.nowMs - backMs;
}

function reloadAll({ sim, leaving }: Story): void {
  for (const ring of leaving) void sim.reload(ring);
}

describe('a page that waits for a majority', () => {
  const activities: Record<string, (ring: Tabring, sim: Simulation) => void> = {
    'does nothing': () => {},
    'observes keys and a query': observe,
    'reads and writes': (ring, sim) => {
      keepCalling(sim, () => ring.get(KEY));
      keepCalling(sim, () => ring.put(KEY, ring.id));
    },
  };
  const layouts = {
    'compact placement': COMPACT_RING,
    'compact placement without any owner': { ...COMPACT_RING, leavingCount: 4 },
    'spread placement': SPREAD_RING,
  };

  // Without `--long`, each layout and each activity runs once.
  for (const [row, [layout, options]] of Object.entries(layouts).entries()) {
    for (const [column, [activity, begin]] of Object.entries(activities).entries()) {
      const test = row === column ? it : long(it);

      test(`sends at most twice its usual bytes while it ${activity}, in ${layout}`, () =>
        play({ ...options, hasCodec: true }, async story => {
          const { sim, staying } = story;
          for (const ring of staying) begin(ring, sim);
          await sim.sleep(5_000);
          const working = await rateOver(story, 15_000);

          crash(story);
          await sim.sleep(25_000);
          const waiting = await rateOver(story, 30_000);

          await assert.rejects(staying[0]!.get(KEY), { code: 'no-majority' });
          assert.ok(waiting <= 2 * working, `${waiting} bytes a second, against ${working}`);
        }));
    }
  }

  it('stays quiet for ten minutes with old locks and an outbox, and then commits the outbox', () =>
    play({ ...COMPACT_RING, hasCodec: true }, async story => {
      const { sim, staying } = story;
      const notes = staying.map(ring => collection(ring, 'notes', { offline: true, onError() {} }));
      for (const ring of staying) observe(ring);
      await sim.sleep(5_000);
      const working = await rateOver(story, 15_000);

      crash(story);
      const writes = Promise.allSettled(staying.map(ring => ring.put(`of ${ring.id}`, 1)));
      await Promise.all(notes.map((own, id) => own.insert({ id })));
      await sim.sleep(isLong ? 9 * MINUTE_MS : AWAY_MS);
      const waiting = await rateOver(story, MINUTE_MS);

      assert.ok((await writes).every(({ status }) => status === 'rejected'));
      assert.ok(waiting <= 2 * working, `${waiting} bytes a second, against ${working}`);

      const returned = await Promise.all(story.leaving.map(ring => sim.reload(ring)));
      const committed = collection(returned[0]!, 'notes');
      const hasAll = async () => (await committed.where({}).count()) === staying.length;
      await until(sim, hasAll, { withinMs: 15_000 });
    }));

  // The large ring is the hardest case. The test with release 0.9.0 below has compact placement.
  for (const [layout, options] of Object.entries({
    ...layouts,
    'a spread ring of 24, where most have no link to them': { count: 24, join: SPREAD },
  })) {
    const test = options.count === 24 ? it : long(it);

    test(`continues within 2.5 s when the owners return after minutes, in ${layout}`, () =>
      play(options, async story => {
        crash(story);
        await story.sim.sleep(AWAY_MS);

        const tookMs = await recoveryMs(story, () => reloadAll(story));
        assert.ok(tookMs <= 2_500, `took ${tookMs} ms`);
      }));
  }

  it('continues within 2.5 s in a ring that it shares with release 0.9.0', () =>
    play({ ...COMPACT_RING, coreOf: olderCores('20463286') }, async story => {
      crash(story);
      await story.sim.sleep(MINUTE_MS);

      const tookMs = await recoveryMs(story, () => reloadAll(story));
      assert.ok(tookMs <= 2_500, `took ${tookMs} ms`);
    }));

  it('hears from its ring that the owners have returned', () => {
    const told = new Set<string>();
    const tamper: RingsOptions['tamper'] = (_host, to, message) => {
      const isNotice =
        message.type === 'route.forward' && message.payload.type === 'lineage.resume';
      if (isNotice) told.add(to);
      return message;
    };

    return play({ ...SPREAD_RING, tamper }, async story => {
      crash(story);
      await story.sim.sleep(MINUTE_MS);
      told.clear();

      reloadAll(story);
      await story.sim.sleep(2_500);
      const untold = story.staying.filter(ring => !told.has(ring.id));
      assert.equal(untold.length, 0);
    });
  });

  it('continues with its next roll call if all notices are lost', () => {
    const tamper: RingsOptions['tamper'] = (_host, _to, message) =>
      message.type === 'route.forward' && message.payload.type === 'lineage.resume'
        ? null
        : message;

    return play({ count: 24, join: SPREAD, tamper }, async story => {
      crash(story);
      await story.sim.sleep(MINUTE_MS);

      const tookMs = await recoveryMs(story, () => reloadAll(story));
      assert.ok(tookMs <= 35_000, `took ${tookMs} ms`);
    });
  });

  it('pauses no slot until five seconds after it has noticed the loss of the majority', () =>
    play(COMPACT_RING, async story => {
      const { sim, staying } = story;
      const isAnyPaused = (): boolean =>
        staying.some(ring => keeperOf(sim, ring).parts.backoff.isActive);

      crash(story);
      const hasNoticed = (): boolean => staying.some(ring => keeperOf(sim, ring).awaited().reason);
      await until(sim, hasNoticed, { everyMs: 100 });
      const noticedMs = sim.nowMs;
      await until(sim, isAnyPaused, { everyMs: 100 });

      assert.ok(sim.nowMs - noticedMs >= 5_000, `paused after ${sim.nowMs - noticedMs} ms`);
    }));

  it('still sends a look-up whose caller draws a conclusion from it', () =>
    play(COMPACT_RING, async story => {
      const { sim, staying } = story;
      crash(story);
      await sim.sleep(MINUTE_MS);

      const { finder, parts, placement } = keeperOf(sim, staying[0]!);
      const slot = placement.slotOf(KEY);
      assert.ok(parts.backoff.isPaused(slot));

      const sent: string[] = [];
      const out = { now: sim.nowMs, random: () => 0 } as Parameters<typeof finder.find>[3];
      parts.post.askAnchor = (_cell, { type }) => void sent.push(type);

      finder.refresh(slot, out);
      assert.deepEqual(sent, []);

      finder.find(slot, parts.slots.view(slot), Infinity, out, () => sent.push('result'));
      assert.deepEqual(sent, ['view.ask']);
    }));
});
