import { expect } from 'chai';
import { typeOf } from '../../messaging/helpers.ts';
import type { PeerEffect, PeerEnvironment, PeerInput } from '../../../../src/core/peer/contract.ts';
import { Peer } from '../../../../src/core/peer/peer.ts';
import * as code from '../../../../src/core/transaction/former/code.ts';
import {
  Simulation,
  type SimulatedPeer,
  type SimulationOptions,
} from '../../../../src/simulation/index.ts';
import { get, put, settle } from '../../scenario/helpers.ts';
import { commit, finish, readAll } from '../helpers.ts';
import { recordedCommits, type RecordedCommit } from './recorded-commits.ts';
import { isLong, long } from '../../../support/scale.ts';

const KEYS = ['one', 'two'];

/** Managers of former runs are known to be gone: nobody waits for them as long as for one that is there. */
const END_MS_MAX = 4_000;

/** Who comes back once all have crashed. */
const RETURNS = ['all peers', 'all but one', 'all, one of them later'] as const;

type CoreOf = NonNullable<SimulationOptions['coreOf']>;

/** How long a page takes to load the code for these transactions. */
const LOAD_MS = 1_500;

/** Gets that code only when it has asked for it, as in a page. */
class LoadingPeer extends Peer {
  readonly #now: () => number;
  /** When the code arrives; null until it is requested. */
  dueMs: number | null = null;

  constructor(environment: PeerEnvironment) {
    super({ ...environment, former: null });
    this.#now = () => environment.now();
  }

  override start(): readonly PeerEffect[] {
    return this.#watched(super.start());
  }

  override step(input: PeerInput): readonly PeerEffect[] {
    if (this.dueMs === null || this.#now() < this.dueMs) return this.#watched(super.step(input));
    this.dueMs = Infinity;
    return [...super.step({ type: 'former', code }), ...super.step(input)];
  }

  #watched(effects: readonly PeerEffect[]): readonly PeerEffect[] {
    for (const effect of effects) {
      const isAsked = effect.type === 'emit' && effect.event.type === 'transaction.needsFormer';
      if (isAsked) this.dueMs ??= this.#now() + LOAD_MS;
    }
    return effects;
  }
}

type Crash = { readonly recorded: RecordedCommit; readonly moment: number };

/**
 * Whatever the earlier release has left open ends: both keys are written or neither, and nothing of it is in
 * the way of what comes next. Gives whether anybody had to lead by the old rules for that.
 */
function comeBack(
  { recorded, moment }: Crash,
  how: (typeof RETURNS)[number],
  coreOf?: CoreOf,
): boolean {
  const { degree, slotCount, atMs } = recorded.start;
  const hasCodec = isLong || how === 'all peers';
  const sim = new Simulation({
    seed: moment + 1,
    degree,
    slotCount,
    hasCodec,
    ...(coreOf && { coreOf }),
  });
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

  for (const [row, recorded] of recordedCommits().entries()) {
    RETURNS.forEach((how, index) => {
      // Without `--long`, all peers come back from each commit, and each other return has one commit.
      const test = index === 0 || index === row ? it : long(it);

      test(`recover atomically when ${how} come back: ${recorded.start.commit}`, () => {
        let ledCount = 0;
        for (let moment = index; moment < recorded.momentCount; moment += RETURNS.length) {
          if (comeBack({ recorded, moment }, how)) ledCount += 1;
        }
        expect(ledCount, 'nothing was left to be ended').to.be.above(0);
      });
    });
  }
});

describe('the code for transactions of an earlier release', function () {
  this.timeout(120_000);

  for (const recorded of recordedCommits()) {
    const test = recorded.start.commit === 'a commit whose manager is gone' ? it : long(it);

    test(`ends them if it arrives only on request: ${recorded.start.commit}`, () => {
      const coreOf: CoreOf = (_, environment) => new LoadingPeer(environment);
      const wasLed: boolean[] = [];
      for (let moment = 0; moment < recorded.momentCount; moment += 3) {
        wasLed.push(comeBack({ recorded, moment }, 'all, one of them later', coreOf));
      }
      expect(wasLed).to.include(true);
    });
  }

  it("is not requested by peers that have only today's transactions", () => {
    const sim = new Simulation({
      seed: 1,
      coreOf: (_, environment) => new LoadingPeer(environment),
    });
    const hosts = [sim.addPeer(), sim.addPeer(), sim.addPeer()];
    settle(sim);
    writeBoth(sim, 'next');
    expect(hosts.map(({ peer }) => (peer as LoadingPeer).dueMs)).to.deep.equal([null, null, null]);
  });
});
