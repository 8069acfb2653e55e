import { expect } from 'chai';
import type { CommitStep } from '../../../src/core/transaction/transaction-contract.ts';
import { typeOf } from '../messaging/helpers.ts';
import { get, growSpread, put } from '../scenario/helpers.ts';
import { commit, readAll } from './helpers.ts';

/** Tabs of one browser vote separately only in spread placement. */
const ONE_BROWSER = { seed: 1, degree: 3, slotCount: 4, isOneBrowser: true };

/** Whether the manager has proposed the outcome in the step in which it got the last vote. */
function isProposedAtOnce(steps: readonly CommitStep[]): boolean {
  const index = steps.findIndex(({ type }) => type === 'propose');
  expect(index).to.be.above(0);
  return steps[index - 1]!.type === 'accepted' && steps[index - 1]!.atMs === steps[index]!.atMs;
}

describe('transactions after a tab was killed (simulated)', () => {
  it('complete the commit of that tab without first asking it', () => {
    const sim = growSpread(3, ONE_BROWSER);
    const [victim, reader] = [sim.members[0]!, sim.members[1]!];
    commit(sim, victim, readAll(sim, victim, ['x'], { x: 'last' }));
    const voters = new Set<unknown>();
    const types: string[] = [];
    sim.onSend.push((host, message) => {
      types.push(typeOf(message));
      if (typeOf(message) === 'transaction.vote') voters.add(host);
    });
    sim.runUntil(() => voters.size === 2, 1_000);
    sim.crash(victim);
    expect(get(sim, reader, 'x')).to.equal('last');
    expect(types).to.include('transaction.claim').and.not.include('transaction.resolve');
  });

  it('do not wait for the vote of that tab', () => {
    const sim = growSpread(3, ONE_BROWSER);
    let steps: readonly CommitStep[] = [];
    sim.onEvent.push((_, event) => {
      if (event.type === 'transaction.traced') steps = event.trace.steps;
    });
    sim.crash(sim.members[0]!);
    sim.run(200);
    put(sim, sim.members[0]!, 'x', 'new');
    sim.run(1);
    expect(isProposedAtOnce(steps)).to.equal(true);
  });
});
