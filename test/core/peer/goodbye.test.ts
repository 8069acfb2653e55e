import { expect } from 'chai';
import { grow } from '../scenario/helpers.ts';

/** Others go by what a peer says last: see `LastWords`. */
describe('a peer that has said goodbye', () => {
  it('sends its last words before the goodbye on every link', () => {
    const sim = grow(3, { seed: 1 });
    const [host, ...others] = sim.livePeers;
    const effects = host?.peer?.step({ type: 'command', command: { type: 'goodbye' } }) ?? [];
    const sent = effects.flatMap(effect => (effect.type === 'send' ? [effect] : []));
    for (const { id } of others) {
      const types = sent.filter(({ to }) => to === id).map(({ message }) => message.type);
      expect(types).to.deep.equal(['view.lastWords', 'link.goodbye']);
    }
  });

  it('ignores all further messages, timers and commands', () => {
    const sim = grow(3, { seed: 2 });
    const [host, other] = sim.livePeers;
    const peer = host?.peer;
    if (!peer || !other) throw new Error('three have joined');
    peer.step({ type: 'command', command: { type: 'goodbye' } });
    const ping = { type: 'detector.ping', sentMs: 1 } as const;
    expect(peer.step({ type: 'plainMessage', from: other.id, message: ping })).to.deep.equal([]);
    expect(peer.step({ type: 'timer', name: 'replica.tick' })).to.deep.equal([]);
    expect(peer.step({ type: 'command', command: { type: 'goodbye' } })).to.deep.equal([]);
  });
});
