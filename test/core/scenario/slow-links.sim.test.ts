import { expect } from 'chai';
import type { PeerOp, PeerResult } from '../../../src/core/peer/contract.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { seedsTo } from '../../support/scale.ts';
import { AUTO, grow, put, settle } from './helpers.ts';

/** Goal: a large value crosses each slow link once, and holds up nothing else. It needs ten seconds for one link. */
const VALUE = new Uint8Array(1_000_000).fill(7);
const LATENCY = { type: 'uniform', minMs: 45, maxMs: 55 } as const;

function slowRing(seed: number, bulkBytesPerSecond = 100_000) {
  // Background repair is left out: it may copy the value of an open transaction once more.
  const config = { replicas: { repairMs: 600_000 } };
  const sim = grow(4, { seed, config, network: { latency: LATENCY, bulkBytesPerSecond } });
  sim.run(5_000);
  const suspicions: string[] = [];
  sim.onEvent.push((_, event) => {
    if (event.type === 'detector.suspect') suspicions.push(event.peer);
  });
  return { sim, suspicions, hosts: [...sim.members] as [SimulatedPeer, SimulatedPeer] };
}

/** Runs a call to its end; returns its result and the number of copies of the value that were sent. */
function measure(sim: Simulation, host: SimulatedPeer, op: PeerOp, meanwhile = (): void => {}) {
  const before = sim.messageBytes;
  const results: PeerResult[] = [];
  sim.call(host, op, result => results.push(result), 40_000);
  sim.run(1_000);
  meanwhile();
  expect(results, 'the call takes longer than the small ones').to.deep.equal([]);
  sim.run(40_000);
  return {
    type: results[0]?.type,
    copyCount: Math.floor((sim.messageBytes - before) / VALUE.length),
  };
}

describe('a large value on slow links', () => {
  for (const seed of seedsTo(3)) {
    it(`is sent once to each owner while small writes succeed (seed ${seed})`, () => {
      const { sim, suspicions, hosts } = slowRing(seed);
      const op = { type: 'put', key: 'photo', value: VALUE } as const;
      const outcome = measure(sim, hosts[0], op, () => {
        for (const host of hosts) put(sim, host, `note of ${host.id}`, 'small');
      });
      expect(outcome.type).to.equal('written');
      expect(outcome.copyCount).to.be.within(2, 3);
      expect(suspicions).to.deep.equal([]);
    });

    it(`is sent once as a message of the largest size (seed ${seed})`, () => {
      const { sim, hosts } = slowRing(seed, 20_000);
      const payload = VALUE.subarray(0, 65_000);
      let sentCount = 0;
      sim.onSend.push((_, message) => {
        if (message.type === 'route.forward' && message.payload.type === 'mail.send') sentCount++;
      });
      expect(measure(sim, hosts[0], { type: 'send', peer: hosts[1].id, payload }).type).to.equal(
        'delivered',
      );
      expect(sentCount).to.equal(1);
    });

    it(`reaches new owners (seed ${seed})`, () => {
      const { sim, hosts } = slowRing(seed);
      measure(sim, hosts[0], { type: 'put', key: 'photo', value: VALUE });
      sim.addPeer(AUTO);
      sim.leave(hosts[1]);
      sim.run(5_000);
      settle(sim, 120_000);
    });
  }
});
