import { expect } from 'chai';
import { typeOf } from '../messaging/helpers.ts';
import type { SimulatedPeer } from '../../../src/simulation/index.ts';
import { anyone, bytes, grow, put } from '../scenario/helpers.ts';
import { finish } from './helpers.ts';
import { isLong } from '../../support/scale.ts';

const PEER_COUNT = 8;
const WRITING_MS = 10_000;

/**
 * Goal: writers of one key leave each other room, and none is left out. Method: every peer writes the same key again
 * and again; each attempt asks the four owners, or three where the writer is one of them.
 */
describe('a key that all peers write (simulated)', function () {
  this.timeout(120_000);

  for (let seed = 1; seed <= 2; seed++) {
    it(`needs fewer than four attempts for each write, and starves no peer (seed ${seed})`, () => {
      const sim = grow(PEER_COUNT, { seed, degree: 4, hasCodec: isLong || seed === 1 });
      put(sim, anyone(sim), 'hot', 'first');
      let prepareCount = 0;
      sim.onSend.push((_, message) => {
        if (typeOf(message) === 'transaction.prepare') prepareCount += 1;
      });
      const writers: SimulatedPeer[] = [];
      const untilMs = sim.nowMs + WRITING_MS;
      const write = (host: SimulatedPeer): void =>
        sim.call(host, { type: 'put', key: 'hot', value: bytes(host.id) }, ({ type }) => {
          expect(type).to.equal('written');
          writers.push(host);
          if (sim.nowMs < untilMs) sim.after(0, () => write(host));
        });
      sim.members.forEach(write);
      sim.run(WRITING_MS + 5_000);
      finish(sim);
      const counts = sim.members.map(host => writers.filter(one => one === host).length);
      expect(Math.min(...counts)).to.be.above(writers.length / PEER_COUNT / 2);
      expect(prepareCount / 3.5 / writers.length, 'attempts for each write').to.be.below(4);
    });
  }
});
