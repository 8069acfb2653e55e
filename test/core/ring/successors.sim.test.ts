import { expect } from 'chai';
import { grow } from '../scenario/helpers.ts';

describe('a distant successor that a peer cannot reach', () => {
  it('stays in the successor list of that peer although dials to it fail', () => {
    const sim = grow(16, { seed: 1, config: { hasReplicas: false, hasRelays: false } });
    const host = sim.members[0]!;
    const { ring } = host.peer!;
    const far = ring.state.successors.at(-1)!;
    sim.block(host.id, far.peer);
    sim.block(far.peer, host.id);
    sim.dropLink(host, sim.hosts.get(far.peer)!);
    sim.run(20_000); // At first it seems to have crashed.
    let failureCount = 0;
    sim.onEvent.push(({ id }, event) => {
      const isIt = event.type === 'link.failed' && id === host.id && event.peer === far.peer;
      if (isIt) failureCount += 1;
    });
    sim.merge(host, far);
    for (let i = 0; i < 200; i++) {
      sim.run(100);
      expect(ring.state.successors.at(-1), `after ${i / 10} s`).to.deep.equal(far);
    }
    expect(failureCount, 'attempts that failed').to.be.above(0);
  });
});
