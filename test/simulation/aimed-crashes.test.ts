import { expect } from 'chai';
import { STEPS } from './workloads/aimed-crashes.ts';
import { runOverlay } from './workloads/overlay-run.ts';
import { isLong } from '../support/scale.ts';

describe('AimedCrashes', () => {
  it('aims at messages that commits really send, and hits several times in a storm', () => {
    const sent = new Set<string>();
    const { found, work } = runOverlay({
      seed: 1,
      nodes: 6,
      durationMs: 10_000,
      faults: [],
      workload: 'append',
      slotCount: isLong ? 64 : 8,
      hasCodec: false,
      tamper: (_host, _to, message) => {
        if ('payload' in message && 'type' in message.payload) sent.add(message.payload.type);
        return message;
      },
    });
    expect(found).to.deep.equal([]);
    expect([...sent]).to.include.members([...STEPS]);
    expect(work['aimedCrashes']).to.be.above(4);
  });
});
