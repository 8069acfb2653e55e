import { expect } from 'chai';
import { addPeers } from '../scenario/helpers.ts';
import { Simulation } from '../../../src/simulation/index.ts';

/** Grows a ring of six; the first `lostCount` messages of surveys are lost. */
function ring(lostCount: number) {
  let leftCount = lostCount;
  const sim = new Simulation({
    seed: 1,
    config: { hasReplicas: false },
    tamper: (_host, _to, message) =>
      message.type === 'survey.visit' && leftCount-- > 0 ? null : message,
  });
  addPeers(sim, 6, 500);
  return sim;
}

describe('a survey', () => {
  it('lists all peers clockwise, with one message each', () => {
    const sim = ring(0);
    let count = 0;
    sim.onSend.push((_, { type }) => {
      if (type === 'survey.visit') count += 1;
    });
    const [host] = sim.members;
    const result = sim.await(host!, { type: 'survey' }, 4_000);
    const members = result.type === 'members' ? result.members : [];
    expect(members.map(({ ref }) => ref.peer)).to.have.members(sim.members.map(({ id }) => id));
    members.forEach(({ succ }, i) => {
      expect(succ?.peer).to.equal(members[(i + 1) % members.length]!.ref.peer);
    });
    expect(count).to.equal(6);
  });

  it('is retried when its message is lost', () => {
    const sim = ring(2);
    const result = sim.await(sim.members[0]!, { type: 'survey' }, 4_000);
    expect(result.type === 'members' && result.members.length).to.equal(6);
  });

  it('ends without a result at the deadline if all its messages are lost', () => {
    const sim = ring(Infinity);
    const beganMs = sim.nowMs;
    expect(sim.await(sim.members[0]!, { type: 'survey' }, 4_000).type).to.equal('nothing');
    expect(sim.nowMs - beganMs).to.be.closeTo(4_000, 1);
  });
});
