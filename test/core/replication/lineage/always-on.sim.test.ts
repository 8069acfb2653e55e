import assert from 'node:assert/strict';
import type { Tabring, TraceData } from '../../../../src/index.ts';
import { Simulation } from '../../../../src/simulation/index.ts';

const MEMBER = { network: 'club', role: 'member', mayFound: 'always' } as const;
const ALWAYS_ON = { network: 'club', role: 'always-on', mayFound: 'always' } as const;

/** Long enough for a younger lineage to displace an older one. */
const SETTLED_MS = 20_000;

function run(seed: number, story: (sim: Simulation) => Promise<void>): Promise<void> {
  const config = { settledMs: SETTLED_MS };
  const sim = new Simulation({ seed, slotCount: 16, hasManyFounders: true, config });
  return sim.drive(() => story(sim), { withinMs: 600_000 });
}

/** Founds a second lineage while all tabs of the first one are closed. */
async function foundAnother(
  sim: Simulation,
  roles: readonly (typeof MEMBER | typeof ALWAYS_ON)[],
): Promise<Tabring[]> {
  const rings: Tabring[] = [];
  for (const options of roles) rings.push(await sim.join(options));
  await rings[0]!.put('settings', 'younger');
  await sim.sleep(2 * SETTLED_MS);
  return rings;
}

/** Waits for the merge, and returns the value that is kept. */
async function settingsAfterMerge(sim: Simulation, rings: readonly Tabring[]): Promise<unknown> {
  while (new Set(rings.map(({ lineage }) => lineage.id)).size > 1) await sim.sleep(1_000);
  return rings[0]!.get('settings');
}

describe('an older lineage that meets a larger one', () => {
  for (const seed of [1, 2]) {
    it(`stays when its always-on peer returns (seed ${seed})`, () =>
      run(seed, async sim => {
        const server = await sim.join(ALWAYS_ON);
        await server.put('settings', 'older');
        sim.crash(server);
        const others = await foundAnother(sim, [MEMBER, MEMBER, MEMBER]);
        const rings = [await sim.reload(server), ...others];
        assert.equal(await settingsAfterMerge(sim, rings), 'older');
      }));

    it(`stays when only a member is left of it (seed ${seed})`, () =>
      run(seed, async sim => {
        const server = await sim.join(ALWAYS_ON);
        const ann = await sim.join(MEMBER);
        await ann.put('settings', 'older');
        await sim.sleep(15_000);
        await server.leave();
        await sim.sleep(5_000);
        sim.close(ann);
        const others = await foundAnother(sim, [MEMBER, MEMBER, MEMBER]);
        const rings = [await sim.reload(ann), ...others];
        assert.equal(await settingsAfterMerge(sim, rings), 'older');
      }));
  }

  for (const [hadRole, kept] of [
    [true, 'older'],
    [false, 'younger'],
  ] as const) {
    it(`${hadRole ? 'stays if a' : 'gives way if no'} peer has run its store as always-on`, () =>
      run(3, async sim => {
        const ann = await sim.join(MEMBER);
        await ann.put('settings', 'older');
        await sim.sleep(5_000);
        if (hadRole) ann.setRole('always-on');
        await sim.sleep(5_000);
        ann.setRole('member');
        sim.close(ann);
        const others = await foundAnother(sim, [MEMBER, MEMBER]);
        const rings = [await sim.reload(ann), ...others];
        assert.equal(await settingsAfterMerge(sim, rings), kept);
      }));
  }

  it("does not count the younger lineage's always-on peer as a browser", () =>
    run(4, async sim => {
      const ann = await sim.join(MEMBER);
      await ann.put('settings', 'older');
      sim.close(ann);
      const others = await foundAnother(sim, [MEMBER, ALWAYS_ON]);
      const rings = [await sim.reload(ann), ...others];
      assert.equal(await settingsAfterMerge(sim, rings), 'older');
    }));
});

describe('an always-on peer of the lineage that stays', () => {
  it('logs each conflict and the merge once, also if another tab receives the items', () =>
    run(5, async sim => {
      const [first, ann] = [await sim.join(ALWAYS_ON), await sim.join(MEMBER)];
      await Promise.all(['settings', 'same'].map(key => ann.put(key, 'older')));
      await sim.sleep(15_000);
      for (const ring of [first, ann]) sim.crash(ring);
      const bob = await sim.join(MEMBER);
      await Promise.all([bob.put('settings', 'younger'), bob.put('same', 'older')]);
      const lineageId = bob.lineage.id;
      sim.partition([[bob.id]]);
      const server = await sim.reload(first);
      await sim.reload(ann);
      const logged: TraceData[] = [];
      server.on('trace', ({ entry: { data } }) => {
        if (data?.type.startsWith('lineage.')) logged.push(data);
      });
      sim.heal();
      sim.block(bob.id, server.id);
      sim.block(server.id, bob.id);
      while (!(await server.lineage.hasMerged(lineageId))) await sim.sleep(1_000);
      await sim.sleep(5_000);
      assert.deepEqual(logged, [
        { type: 'lineage.mergeConflict', lineageId, key: 'settings' },
        { type: 'lineage.merged', lineageId },
      ]);
    }));
});
