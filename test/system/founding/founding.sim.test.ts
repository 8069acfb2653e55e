import { expect } from 'chai';
import type { Tabring, TabringError } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { long } from '../../support/scale.ts';
import { runStorm } from './storm.ts';

/* Goal: with default options, only one lineage of a network confirms writes. Method: the real code of entering, in virtual time. */

const JOIN = { network: 'box-office' } as const;
const MINUTE_MS = 60_000;

type Visit = { ring?: Tabring; readonly obstacles: TabringError[] };

function story(tell: (sim: Simulation) => Promise<void>): () => Promise<void> {
  return () => {
    const sim = new Simulation({ seed: 1, slotCount: 2, epochMs: 1.8e12 });
    return sim.drive(() => tell(sim), { withinMs: 60 * MINUTE_MS });
  };
}

/** Opens a page, and gives it a minute to get in. */
async function visit(
  sim: Simulation,
  where: Parameters<Simulation['join']>[1] = {},
): Promise<Visit> {
  const made: Visit = { obstacles: [] };
  const onObstacle = (error: TabringError): void => void made.obstacles.push(error);

  void sim.join({ ...JOIN, onObstacle }, where).then(ring => (made.ring = ring));
  await sim.sleep(MINUTE_MS);
  return made;
}

/** A browser makes a visit alone, and books the seat if it has a name. */
async function visitAlone(
  sim: Simulation,
  name?: string,
  browser = name ?? 'Ann',
): Promise<Tabring> {
  const ring = await sim.join(JOIN, { browser });
  await collection(ring, 'shows').where({}).all(); // That stores a schema.
  if (name) await ring.put('seat', name);

  sim.close(ring);
  await sim.sleep(MINUTE_MS);
  return ring;
}

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: TabringError) => error.code,
  );

describe('a network with default options', () => {
  it(
    'makes a new device wait for the data, also through a restart of the server',
    story(async sim => {
      const ann = await visitAlone(sim, 'Ann');
      const bob = await visit(sim);

      sim.stopSignaling();
      await sim.sleep(MINUTE_MS);
      sim.startSignaling();
      await sim.sleep(MINUTE_MS);
      expect(bob.ring).to.equal(undefined);
      expect(bob.obstacles.map(({ code, away }) => [code, away?.keeperCount])).to.eql([
        ['data-away', 1],
      ]);

      await sim.reload(ann);
      await sim.sleep(5_000);
      expect(await bob.ring?.get('seat')).to.equal('Ann');
    }),
  );

  it(
    'lets a browser that has only looked give its lineage up',
    story(async sim => {
      const ann = await visitAlone(sim);
      const bob = await visitAlone(sim, 'Bob');

      const again = await visit(sim, { tab: ann });
      expect([again.ring, again.obstacles.at(-1)?.code]).to.eql([undefined, 'data-away']);

      const back = await sim.reload(bob);
      await sim.sleep(5_000);
      expect(await again.ring?.get('seat')).to.equal('Bob');
      expect(again.ring?.lineage.id).to.equal(back.lineage.id);
    }),
  );

  it(
    'refuses the calls of such a browser while the server is down, but not those of a keeper',
    story(async sim => {
      const ann = await visitAlone(sim);
      const bob = await visitAlone(sim, 'Bob');
      sim.stopSignaling();

      const [looker, keeper] = [await sim.reload(ann), await sim.reload(bob)];
      const calls = [looker.get('seat'), looker.put('seat', 'Ann'), keeper.put('other', 1)];
      expect(await Promise.all(calls.map(codeOf))).to.eql([
        'signaling-unreachable',
        'signaling-unreachable',
        'ok',
      ]);
    }),
  );

  it(
    'shows a founder that has slept no empty seat, when another one has booked it meanwhile',
    story(async sim => {
      const ann = await sim.join(JOIN);
      sim.lock(ann, { hasEvent: false });
      await sim.sleep(MINUTE_MS);
      const bob = await sim.join(JOIN);
      await bob.put('seat', 'Bob');

      // The page's own code runs before it finds its websocket closed.
      const reading = ann.get('seat');
      await sim.sleep(1);
      sim.unlock(ann);
      expect(await reading).to.equal('Bob');
    }),
  );

  it(
    'keeps its lineage when a new tab finds a store of an older, empty one in its browser',
    story(async sim => {
      await visitAlone(sim);
      const bob = await sim.reload(await visitAlone(sim, 'Bob'));
      const { id } = bob.lineage;

      const ann = await visit(sim, { browser: 'Ann' });
      expect([ann.ring?.lineage.id, bob.lineage.id]).to.eql([id, id]);
    }),
  );

  it(
    'begins anew when its only keeper finds that it has lost its stores',
    story(async sim => {
      const ann = await visitAlone(sim, 'Ann');
      sim.tabOf(ann).store.wipe();

      const { ring } = await visit(sim, { tab: ann });
      expect(await codeOf(ring!.put('seat', 'Bob'))).to.equal('ok');
    }),
  );

  for (const seed of [1, 2, 3, 4, 5, 6]) {
    // Devices lose their storage only in the even seeds.
    const declare = seed <= 2 ? it : long(it);
    declare(`never forks while devices come and go (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.eql([]);
      expect(counts['reads']).to.be.above(0);
    });
  }
});
