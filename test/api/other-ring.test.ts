import { expect } from 'chai';
import type { Tabring } from '../../src/index.ts';
import { Simulation } from '../../src/simulation/index.ts';

/* Goal: the restart by which a peer joins another ring of its network fails no write. Method: virtual time. */

describe('a peer that has lost its ring and finds another one', () => {
  it('ends its writes before it restarts', () => {
    const sim = new Simulation({ seed: 1, slotCount: 8, hasCodec: true, hasManyFounders: true });
    const open = async (browser: string): Promise<Tabring> => {
      const ring = await sim.join({ network: 'club', mayFound: 'always' }, { browser });
      await sim.sleep(8_000);
      return ring;
    };

    return sim.drive(async () => {
      const writer = await open('writer');
      const junior = await open('junior');
      await writer.put('count', 0);

      // The third browser cannot reach the others, so it founds a ring of its own.
      sim.partition([[writer.id, junior.id], []]);
      await open('newcomer');

      const statuses: string[] = [];
      writer.on('statuschange', ({ status }) => statuses.push(status));
      sim.crash(junior);
      sim.heal();

      // The writer has the senior's half, so it can write without the junior. One write is always in progress.
      let count = 0;
      while (count < 5_000 && statuses.at(-1) !== 'joined') {
        count += 1;
        await writer.put('count', count);
      }

      expect(statuses).to.include.ordered.members(['isolated', 'alone', 'joining']);
      expect(writer.status).to.equal('joined');
      expect(await writer.get('count')).to.equal(count);
    });
  });
});
