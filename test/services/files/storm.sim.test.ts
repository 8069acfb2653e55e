import { expect } from 'chai';
import { MemoryDisk, MemoryVolume } from '../../../src/services/files/disk/index.ts';
import { FilesError } from '../../../src/services/files/errors.ts';
import { streamOf } from '../../../src/services/files/read.ts';
import { namedHolders } from '../../../src/services/files/swarm/search.ts';
import { Swarm } from '../../../src/services/files/swarm/swarm.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { degreeOf, SIX_REPLICAS_SEED } from '../../support/degree.ts';
import { isLong, seedsTo } from '../../support/scale.ts';
import { storeOn } from '../../../bench/files/crowd.ts';
import { ModelNetwork } from '../../../bench/files/model-network.ts';
import { codeOf, isSame, JOIN, PIECE_BYTES, sample } from './world.ts';

/*
 * Goal: while one holder has an intact copy, every read gets the right bytes. Method: five tabs read random ranges,
 * cancel some of them, restart, and have bits flipped on their disks, while pipes are cut and one holder lies.
 */

const PIECE_COUNT = 8;
const CONTENT = Buffer.concat(
  Array.from({ length: PIECE_COUNT }, (_, index) => sample(PIECE_BYTES, index)),
);

async function storm(simulation: Simulation): Promise<void> {
  const { environment } = await simulation.join(JOIN);
  const network = new ModelNetwork(environment);
  const below = (limit: number): number => Math.floor(environment.random() * limit);
  const newTab = () => {
    const ring = network.join(1_000 + below(15_000));
    const volume = new MemoryVolume({ environment, isDurable: true });
    const disk = new MemoryDisk(volume);
    const open = (): Swarm => new Swarm({ ring, disk, access: { authorize: () => true } });
    return { ring, volume, disk, open, swarm: open() };
  };
  const [honest, liar, ...readers] = Array.from({ length: 7 }, newTab);
  const id = await storeOn(honest!.disk, environment, PIECE_COUNT);
  await storeOn(liar!.disk, environment, PIECE_COUNT);
  network.corrupt(liar!.ring.id);
  const origin = namedHolders([honest!.ring.id, liar!.ring.id]);
  let badPieces = 0;

  const read = async (tab: (typeof readers)[number]): Promise<void> => {
    const from = below(CONTENT.length);
    const to = from + below(CONTENT.length - from + 1);
    const fetch = tab.swarm.fetch(id, { origin, wait: false, isRepair: below(4) === 0 });
    const isCancelled = below(3) === 0;
    if (isCancelled) environment.after(below(1_000), () => fetch.end());
    let at = from;
    const code = await codeOf(async () => {
      if (below(4) === 0) await fetch.store('cache');
      for await (const chunk of streamOf(() => fetch, { from, to }, environment)) {
        expect(isSame(chunk, CONTENT.subarray(at, (at += chunk.length)))).to.equal(true);
      }
      expect(at).to.equal(to);
    });
    expect(code).to.be.oneOf(isCancelled ? ['ok', 'aborted'] : ['ok']);
  };
  const use = async (tab: (typeof readers)[number]): Promise<void> => {
    for (let round = 0; round < (isLong ? 3 : 2); round++) {
      environment.after(below(1_500), () => network.cut(tab.ring.id));
      await Promise.all([read(tab), read(tab)]);
      tab.volume.damage(id, below(PIECE_COUNT));
      badPieces += tab.swarm.metrics().badPieces;
      tab.swarm.close(new FilesError('closed', 'restarted'));
      tab.swarm = tab.open();
    }
  };
  await Promise.all(readers.map(use));
  expect(badPieces).to.be.above(0);
  await simulation.sleep(12_000);
  const pipeCounts = [honest!, ...readers].map(({ swarm }) => swarm.metrics().pipes);
  expect(pipeCounts).to.eql(Array(6).fill(0));
}

describe('readers in a storm', () => {
  for (const seed of [...seedsTo(100), SIX_REPLICAS_SEED]) {
    it(`get the right bytes, and leave no pipe open (seed ${seed})`, async () => {
      const simulation = new Simulation({ seed, degree: degreeOf(seed), slotCount: 16 });
      await simulation.drive(() => storm(simulation));
    });
  }
});
