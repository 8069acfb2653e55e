import { expect } from 'chai';
import { grow } from '../scenario/helpers.ts';

describe('a peer whose timers wait behind other work (simulated)', () => {
  it('sends heartbeats during its other steps, so it is not suspected', () => {
    const sim = grow(2, { seed: 1 });
    const [busy, other] = sim.members;
    sim.throttleTimers(busy!, 60_000);
    sim.run(2_000);
    sim.block(other!.id, busy!.id); // Its pings wait behind that work, too.
    let suspicionCount = 0;
    sim.onEvent.push((host, { type }) => {
      if (host === other && type === 'detector.suspect') suspicionCount += 1;
    });
    const { position } = busy!.peer!.ring.state.self;
    for (let i = 0; i < 50; i++) {
      sim.call(busy!, { type: 'lookup', key: position }, () => {}); // Work that sends nothing.
      sim.run(100);
    }
    expect(suspicionCount).to.equal(0);
  });
});
