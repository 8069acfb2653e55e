import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import { olderCores } from '../../../support/older-core.ts';
import { NETWORK, withRings } from '../../../support/world.ts';

const NAMES = Array.from({ length: 20 }, (_, i) => `run ${i}`);

/** Observes a row in each partition. `catchUp` resolves to the types of the requests that the tab has sent for it. */
async function observeAll(ring: Tabring, sim: Simulation) {
  const seen = new Map<string, unknown>();
  await Promise.all(NAMES.map(name => ring.partition(name).put('row', 0)));
  const stops = NAMES.map(name =>
    ring.partition(name).observe({}, ([change]) => seen.set(name, change?.value)),
  ) as unknown as { catchUp(): Promise<boolean> }[];
  await sim.sleep(1_000);
  let types: string[] = [];
  sim.onSend.push(({ id }, message) => {
    const { type } = 'payload' in message ? (message.payload as { type: string }) : message;
    if (id === ring.id && /^replica\.read(Many|Range)$/.test(type)) types.push(type);
  });
  const catchUp = async (): Promise<string[]> => {
    types = [];
    expect(await Promise.all(stops.map(stop => stop.catchUp()))).not.to.include(false);
    return types;
  };
  return { seen, catchUp };
}

describe('observations that catch up together (simulated)', () => {
  it('send one request to each owner', () =>
    withRings({ count: 5, network: NETWORK, hasCodec: true }, async (rings, sim) => {
      const { catchUp } = await observeAll(rings[4]!, sim);
      expect(await catchUp()).to.deep.equal(Array(4).fill('replica.readMany'));
    }));

  it('do not read a large range that differs only by a notification in flight', () =>
    withRings({ count: 7, network: NETWORK, hasCodec: true }, async (rings, sim) => {
      const ring = rings[6]!;
      await Promise.all(
        Array.from({ length: 40 }, (_, i) => ring.partition('run 7').put(`${i}`, 0)),
      );
      const { seen, catchUp } = await observeAll(ring, sim);
      let readCount = 0;
      sim.onSend.push(({ id }, message) => {
        const request = 'payload' in message ? (message.payload as { type: string }) : message;
        const isRead = request.type === 'replica.readRange' && !('content' in request);
        if (id === ring.id && isRead) readCount++;
      });
      await ring.partition('run 7').put('row', 1);
      expect(seen.get('run 7')).to.equal(0);
      await catchUp();
      expect([seen.get('run 7'), readCount]).to.deep.equal([1, 0]);
    }));

  for (const [owners, coreOf] of [
    ['this release', undefined],
    ['release 0.9.0', olderCores('20463286', host => host.number < 5)],
  ] as const) {
    it(`report a commit whose notification is lost, with owners of ${owners}`, () => {
      let isWithheld = false;
      const options = { count: 5, network: NETWORK, hasCodec: true, ...(coreOf && { coreOf }) };
      return withRings(
        {
          ...options,
          tamper: (_host, _to, message) => {
            const { type } = 'payload' in message ? (message.payload as { type: string }) : message;
            return isWithheld && type === 'observe.changes' ? null : message;
          },
        },
        async (rings, sim) => {
          const { seen, catchUp } = await observeAll(rings[4]!, sim);
          isWithheld = true;
          await rings[0].partition('run 7').put('row', 1);
          await catchUp();
          expect([...seen].filter(([, value]) => value !== 0)).to.deep.equal([['run 7', 1]]);
        },
      );
    });
  }
});
