import { expect } from 'chai';
import type { Tabring } from '../../src/index.ts';
import { NETWORK, World } from '../support/world.ts';

const VAULT = { network: 'rota', secret: 'the secret of the rota', vault: true };

function listen(ring: Tabring): string[] {
  const told: string[] = [];
  ring.on('outdated', ({ version }) => told.push(version));
  return told;
}

describe("the network's latest version", () => {
  it('is told to an old page that comes alone, and not again after its reload', () => {
    const world = new World({ join: VAULT });
    const { sim } = world;
    return sim.drive(async () => {
      const newer = await world.join({ version: '1.10' });
      await newer.put('shift', 'bar');
      await sim.sleep(2_000);
      await newer.close();

      const old = await world.join({ version: '1.9' });
      const told = listen(old);
      await world.until(() => told.length > 0, 5_000);
      expect(told).to.deep.equal(['1.10']);

      // After a rollback, the reload brings the same page.
      const toldAgain = listen(await sim.reload(old));
      await sim.sleep(20_000);
      expect(toldAgain).to.deep.equal([]);

      await world.join({ version: '1.11' });
      await world.until(() => toldAgain.length > 0);
      await sim.sleep(20_000);
      expect(toldAgain).to.deep.equal(['1.11']);
    });
  });

  it('stays lowered beside an open page of the later version', () => {
    const world = new World();
    const { sim } = world;
    return sim.drive(async () => {
      const newer = await world.join({ version: '2' });
      await sim.sleep(2_000);
      expect(await newer.get('tabring/version')).to.equal('2');

      await newer.put('tabring/version', '1');
      const told = listen(await world.join({ version: '1' }));
      await sim.sleep(20_000);
      expect(told).to.deep.equal([]);
      expect(await newer.get('tabring/version')).to.equal('1');
    });
  });

  it("adds no round trip to a visit's first read and write", async () => {
    const visitMs = (options: { version?: string }): Promise<number> => {
      const world = new World({ ...NETWORK, join: VAULT });
      const { sim } = world;
      return sim.drive(async () => {
        const first = await world.join();
        await first.put('shift', 'bar');
        await first.close();

        const beganMs = sim.nowMs;
        const ring = await world.join(options);
        await ring.put('shift', `${await ring.get<string>('shift')} and gate`);
        return sim.nowMs - beganMs;
      });
    };
    // A round trip takes 50 ms.
    expect(await visitMs({ version: '2' })).to.be.below((await visitMs({})) + 25);
  });

  it('does not keep the next device from founding the network', () => {
    const world = new World();
    const { sim } = world;
    return sim.drive(async () => {
      const first = await world.join({ version: '2' });
      await sim.sleep(2_000);
      expect(await first.get('tabring/version')).to.equal('2');
      await first.close();

      await (await world.join({ timeoutMs: 30_000 })).put('shift', 'bar');
    });
  });
});
