import { expect } from 'chai';
import { Visitors } from './visitors.ts';

/** Each word is a day, and each letter a person. Those who are present must be able to write, in one network. */
function workInTurns({ sim, day, ringOf }: Visitors, plan: string): Promise<void> {
  const story = async (): Promise<void> => {
    for (const [number, word] of plan.split(' ').entries()) {
      const people = word.split('');
      await day(...people);
      for (const who of people) await ringOf(who).put(who, number);
      const lineages = new Set(people.map(who => ringOf(who).lineage.id));
      expect(lineages.size, `the networks of day ${number}`).to.equal(1);
    }
  };
  return sim.drive(story, { withinMs: 900_000 });
}

describe('people whose browsers keep parts of blocked continuations (simulated)', function () {
  this.timeout(120_000);

  it('finish their merge although a blocked network names an older one', () =>
    workInTurns(new Visitors(4), 'ABCD CA BA CB'));

  it('meet although a blocked continuation has the latest copy', () =>
    workInTurns(new Visitors(2), 'ABCD CA CB AD DA BD CB'));

  it('join the network that has taken their data, and not a blocked one', async () => {
    const visitors = new Visitors(40);
    const restarts: string[] = [];
    visitors.sim.onEvent.push((_, event) => {
      if (event.type === 'lineage.over') restarts.push(event.endNotice ? 'merged' : 'astray');
    });
    await workInTurns(visitors, 'ABCD CD CB');
    expect(restarts).to.deep.equal(['merged', 'merged']);
  });

  for (const onMajorityLoss of ['wait', 'continue'] as const) {
    it(`are told whether their tab will continue by itself (${onMajorityLoss})`, () => {
      const { sim, day, ringOf } = new Visitors(1, { onMajorityLoss, continueAfterMs: 120_000 });
      const story = async (): Promise<void> => {
        await day('A', 'B', 'C', 'D');
        await day('C');
        const { canContinue, willContinue = false } = ringOf('C').missing!;
        expect([canContinue, willContinue]).to.deep.equal([true, onMajorityLoss === 'continue']);
      };
      return sim.drive(story, { withinMs: 900_000 });
    });
  }
});
