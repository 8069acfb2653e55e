import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { codeOf, Home } from '../../runtime/vault/home.ts';
import { long } from '../../support/scale.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { RetiredStores } from './retired-stores.ts';

/**
 * Bob's continuation merges into Dia's, where he deletes the value that he has brought. Dia leaves before Ann returns.
 * Resolves to the number of stores that the reunion retires.
 */
function reunite(older: 'dia' | null): Promise<number> {
  const stores = new RetiredStores(older);
  const sim = new Simulation({ seed: 1, slotCount: 4, epochMs: EPOCH_MS, coreOf: stores.coreOf });
  stores.watch(sim);
  const rest = () => sim.sleep(60_000);
  const arrive = async (joining: Promise<Tabring>): Promise<Tabring> => {
    const ring = await joining;
    await rest();
    return ring;
  };
  const join = (label: string) =>
    arrive(
      sim.join(
        { network: 'test', label, mayContinue: true, mayFound: 'always' },
        { browser: label },
      ),
    );
  const story = async (): Promise<number> => {
    let [ann, bob, dia] = [await join('ann'), await join('bob'), await join('dia')];
    for (const ring of [bob, dia]) {
      sim.crash(ring);
      await rest();
    }
    sim.crash(ann);

    dia = await arrive(sim.reload(dia));
    await dia.continueWithout();
    const { id } = dia.lineage;
    sim.close(dia);
    bob = await arrive(sim.reload(bob));
    await bob.continueWithout();
    await bob.put('note', 'draft');
    dia = await arrive(sim.reload(dia));
    expect(bob.lineage.id).to.equal(id);
    await bob.delete('note');
    sim.close(dia);
    await rest();

    const before = stores.retired.length;
    ann = await arrive(sim.reload(ann));
    expect(bob.lineage.id).to.equal(ann.lineage.id);
    return stores.retired.length - before;
  };
  return sim.drive(story, { withinMs: 3_600_000 });
}

describe('the reunion of a continuation that has taken in another one (simulated)', function () {
  this.timeout(60_000);

  it('retires nothing if a tab of release 0.9.0 has received those values', async () => {
    expect(await reunite('dia')).to.equal(0);
  });

  // The test above tells the same story with one older tab.
  long(it)('retires nothing among tabs of this release', async () => {
    expect(await reunite(null)).to.equal(0);
  });
});

describe('a continuation for good beside an intact vault (simulated)', function () {
  this.timeout(60_000);

  it('retires no store that has handed all its replicas to the vault', () => {
    const stores = new RetiredStores(null);
    const home = new Home({ coreOf: stores.coreOf, mayContinue: true });
    const { sim } = home;
    stores.watch(sim);
    const story = async (): Promise<void> => {
      const [ann, bob] = [await home.open(), await home.open()];
      await ann.put('key', 1);
      await sim.sleep(20_000);
      sim.crash(ann);
      await home.night(bob);
      const again = await home.open({}, bob);
      sim.stopSignaling();
      expect(await codeOf(again.get('key'))).to.equal('no-majority');
      await again.continueWithout({ forGood: true });
      sim.startSignaling();
      await sim.sleep(60_000);
      await home.night(again);
      expect(await (await home.open({}, ann)).get('key')).to.equal(1);
      await sim.sleep(20_000);
      expect(stores.retired.map(({ id }) => id)).not.to.include(ann.id);
    };
    return sim.drive(story, { withinMs: 1e9 });
  });
});
