import { expect } from 'chai';
import { typeOf } from '../../messaging/helpers.ts';
import { Simulation, type SimulatedPeer } from '../../../../src/simulation/index.ts';
import { get, put, settle } from '../../scenario/helpers.ts';
import { commit, finish, readAll } from '../helpers.ts';
import { recordedCommits, type RecordedCommit } from './recorded-commits.ts';

const KEYS = ['one', 'two'];

/** Managers of former runs are known to be gone: nobody waits for them as long as for one that is there. */
const END_MS_MAX = 4_000;

/** Who comes back once all have crashed. */
const RETURNS = ['all peers', 'all but one', 'all, one of them later'] as const;

type Crash = { readonly recorded: RecordedCommit; readonly moment: number };

/**
 * Whatever the earlier release has left open ends: both keys are written or neither, and nothing of it is in
 * the way of what comes next. Gives whether anybody had to lead by the old rules for that.
 */
function comeBack({ recorded, moment }: Crash, how: (typeof RETURNS)[number]): boolean {
  const { degree, slotCount, atMs } = recorded.start;
  const sim = new Simulation({ seed: moment + 1, degree, slotCount });
  sim.run(atMs); // Its clock goes on.
  let isLed = false;
  sim.onSend.push((_, message) => (isLed ||= typeOf(message) === 'transaction.lead'));
  const hosts = recorded.storesAt(moment).map(store => sim.addPeer({ store }));
  const late = hosts[moment % hosts.length] as SimulatedPeer;
  if (how !== 'all peers') sim.crash(late);
  settle(sim);
  finish(sim);
  if (how === 'all peers') expect(sim.nowMs - atMs).to.be.below(END_MS_MAX);
  const isCommitted = recorded.isCommittedBy(moment);
  expectBoth(sim, isCommitted === null ? ['old', 'new'] : [isCommitted ? 'new' : 'old']);
  writeBoth(sim, 'next');
  if (how !== 'all, one of them later') return isLed;
  sim.restart(late);
  settle(sim);
  finish(sim);
  expectBoth(sim, ['next']);
  writeBoth(sim, 'last');
  return isLed;
}

/** Every peer finds the same value under both keys, and no store has anything left of a transaction. */
function expectBoth(sim: Simulation, allowed: readonly string[]): void {
  const values = new Set(sim.livePeers.flatMap(host => KEYS.map(key => get(sim, host, key))));
  expect([...values]).to.have.length(1);
  expect(allowed).to.include([...values][0]);
  sim.run(600); // Records are deleted by writes that nobody waits for: half a second later.
  for (const { id, store } of sim.livePeers) {
    const keys = Array.from(store.rows('transactions'), ({ key }) => key);
    expect(
      keys.filter(key => !key.startsWith('settled ')),
      id,
    ).to.deep.equal([]);
  }
}

/** One by one, and then both in a transaction that has read them. */
function writeBoth(sim: Simulation, text: string): void {
  const [first, second] = sim.livePeers as [SimulatedPeer, SimulatedPeer];
  for (const key of KEYS) put(sim, first, key, `${text}, alone`);
  const call = commit(sim, second, readAll(sim, second, KEYS, { one: text, two: text }));
  sim.runUntil(() => call.result !== null, 10_000);
  expect(call.result).to.equal('committed');
  finish(sim);
  expectBoth(sim, [text]);
}

describe('stores of an earlier release, all of whose peers crashed in the middle of a commit', function () {
  this.timeout(120_000);

  for (const recorded of recordedCommits()) {
    RETURNS.forEach((how, index) => {
      it(`recover atomically when ${how} come back: ${recorded.start.commit}`, () => {
        let ledCount = 0;
        for (let moment = index; moment < recorded.momentCount; moment += RETURNS.length) {
          if (comeBack({ recorded, moment }, how)) ledCount += 1;
        }
        expect(ledCount, 'nothing was left to be ended').to.be.above(0);
      });
    });
  }
});
