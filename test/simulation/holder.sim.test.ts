import { expect } from 'chai';
import type { Tabring } from '../../src/index.ts';
import { seedsTo } from '../support/scale.ts';
import { JOIN, NETWORK, untilWhole, World } from '../support/world.ts';

const BROWSERS = ['ann', 'bob', 'cy'];
const FAULTS = ['open', 'close', 'crash', 'leave', 'reload', 'freeze', 'pause', 'role'] as const;
const ROLES = ['member', 'host', 'guest'] as const;
const STEP_COUNT = 25;

describe('browsers whose tabs come, go, stand still and change their roles (simulated)', () => {
  for (const seed of seedsTo(40)) {
    it(`keep every confirmed write, and end with one holder each, seed ${seed}`, () => {
      const { sim } = new World({ seed, network: NETWORK });
      const random = sim.random.fork();
      const tabs = new Map<string, Tabring[]>(BROWSERS.map(browser => [browser, []]));
      const confirmed: string[] = [];

      async function disturb(browser: string, rings: Tabring[]): Promise<void> {
        const open = async (): Promise<void> => void rings.push(await sim.join(JOIN, { browser }));
        // A browser always keeps a tab, so all its replicas stay within reach.
        if (rings.length < 2) return open();
        const ring = random.pick(rings);
        const fault = random.pick(FAULTS);
        if (fault === 'open') return open();
        if (fault === 'role') return ring.setRole(random.pick(ROLES));
        if (fault === 'freeze') return sim.freeze(ring, 4_000);
        if (fault === 'pause') {
          sim.pause(ring, 12_000);
          return sim.sleep(12_500);
        }
        rings.splice(rings.indexOf(ring), 1);
        if (fault === 'reload') rings.push(await sim.reload(ring));
        else if (fault === 'leave') await ring.leave();
        else sim[fault](ring);
      }

      return sim.drive(
        async () => {
          for (const [browser, rings] of [...tabs, ...tabs]) await disturb(browser, rings);
          for (let step = 0; step < STEP_COUNT; step++) {
            const [browser, rings] = random.pick([...tabs]);
            await disturb(browser, rings);
            const key = `key ${step}`;
            // It may fail or never end: its tab can be the next one that is disturbed.
            random
              .pick(rings)
              .put(key, step)
              .then(
                () => confirmed.push(key),
                () => {},
              );
            await sim.sleep(random.between(100, 6_000));
          }
          await sim.sleep(10_000);
          for (const ring of [...tabs.values()].flat()) ring.setRole('member');
          await sim.sleep(240_000);
          await untilWhole(sim);
          expect(confirmed.length).to.be.above(STEP_COUNT / 2);
          for (const [browser, rings] of tabs) {
            const owners = sim.livePeers.filter(
              ({ profile, peer }) =>
                profile.browser === browser && peer?.keeper?.cellsIn('active').length,
            );
            for (const ring of rings) {
              expect(owners.map(({ id }) => id)).to.deep.equal([ring.snapshot().holder]);
            }
            for (const key of confirmed) expect(await rings[0]!.get(key), key).to.be.a('number');
          }
        },
        { withinMs: 3_600_000 },
      );
    });
  }
});
