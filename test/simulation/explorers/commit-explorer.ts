import type { PeerResult } from '../../../src/core/peer/contract.ts';
import {
  replicaFaults,
  transactionFaults,
} from '../../../scripts/lab/simulation/replica-checks.ts';
import {
  type TransactionOutcome,
  outcomeOf,
} from '../../../scripts/lab/simulation/simulated-transaction.ts';
import { Simulation, type SimulatedPeer } from '../../../src/simulation/world/simulation.ts';

export type CommitExplorerOptions = {
  readonly seed: number;
  /** Replicas of each item; the ring has one more peer. */
  readonly degree: number;
  /** Tries only every n-th crash; 1: all of them. */
  readonly stride?: number;
  readonly onProgress?: (share: number) => void;
};

export type CommitExplorerReport = {
  /** Steps of all peers from the call of the commit until all its records are removed. */
  readonly stepCount: number;
  /** Number of runs, each with a crash of another peer or after another step. */
  readonly crashCount: number;
  readonly committedCount: number;
  readonly abortedCount: number;
  /** Runs in which the caller crashed, or the outcome was reported as unknown. */
  readonly unknownCount: number;
  readonly violations: readonly string[];
};

const KEYS = ['one', 'two'];
const OLD = 'old';
const NEW = 'new';

const JOIN_MS = 300;
const SETTLE_MS = 6_000;

/** Maximum duration of a commit without a crash, until all its records are removed. */
const COMMIT_MS = 3_000;

const DOWN_MS = 2_500;

/** Time limit after a crash until everything is settled. */
const CALM_MS_MAX = 60_000;

/**
 * Repeats one transaction that writes two items. Each time another peer crashes after another step of any peer, and
 * returns with its store. Afterwards both items must be unchanged, or both written, in accordance with the answer to
 * the caller, if there was one; and nothing may stay locked.
 */
export function exploreCommit(options: CommitExplorerOptions): CommitExplorerReport {
  const { degree, stride = 1, onProgress } = options;
  const stepCount = runCommit(options, null).stepCount;
  const counts = { committed: 0, aborted: 0, unknown: 0 };
  const violations: string[] = [];
  const total = stepCount * (degree + 1);
  let crashCount = 0;
  for (let number = 0; number < total; number += stride) {
    const crash = { afterStep: Math.floor(number / (degree + 1)), peer: number % (degree + 1) };
    const { outcome, faults } = runCommit(options, crash);
    crashCount += 1;
    counts[outcome] += 1;
    const where = `peer ${crash.peer} crashed after step ${crash.afterStep}, ${outcome}`;
    violations.push(...faults.map(fault => `${where}: ${fault}`));
    onProgress?.((number + 1) / total);
  }
  return {
    stepCount,
    crashCount,
    committedCount: counts.committed,
    abortedCount: counts.aborted,
    unknownCount: counts.unknown,
    violations,
  };
}

function runCommit(
  { seed, degree }: CommitExplorerOptions,
  crash: { readonly afterStep: number; readonly peer: number } | null,
): { stepCount: number; outcome: TransactionOutcome; faults: string[] } {
  const sim = new Simulation({ seed, degree, slotCount: 4, hasCodec: false });
  const hosts = Array.from({ length: degree + 1 }, () => {
    const host = sim.addPeer();
    sim.run(JOIN_MS);
    return host;
  });
  sim.run(SETTLE_MS);
  const manager = hosts[0] as SimulatedPeer;
  const asText = (text: string) => new TextEncoder().encode(text);
  for (const key of KEYS) sim.await(manager, { type: 'put', key, value: asText(OLD) });
  sim.run(COMMIT_MS);
  let stepCount = 0;
  sim.onStep.push(() => {
    if (crash && stepCount === crash.afterStep) {
      const host = hosts[crash.peer] as SimulatedPeer;
      // Deferred, because steps are never interrupted.
      sim.after(0, () => sim.crash(host));
      sim.after(DOWN_MS, () => sim.restart(host));
    }
    stepCount += 1;
  });
  let result: PeerResult | null = null;
  const items = KEYS.map(key => ({ key, base: null, value: asText(NEW) }));
  sim.call(manager, { type: 'commit', items, attempt: 0 }, answer => (result = answer));
  sim.runUntil(() => transactionFaults(sim).length > 0, 100);
  const isOver = (): boolean =>
    sim.memberCount === hosts.length &&
    transactionFaults(sim).length === 0 &&
    replicaFaults(sim).length === 0;
  if (!crash) sim.runUntil(isOver, COMMIT_MS);
  else {
    sim.run(DOWN_MS);
    for (let ms = 0; ms < CALM_MS_MAX && !isOver(); ms += 250) sim.run(250);
  }
  const outcome = result ? outcomeOf(result) : 'unknown';
  return { stepCount, outcome, faults: crash ? faultsOf(sim, hosts, outcome) : [] };
}

function faultsOf(
  sim: Simulation,
  hosts: readonly SimulatedPeer[],
  outcome: TransactionOutcome,
): string[] {
  const faults = [...transactionFaults(sim), ...replicaFaults(sim)].slice(0, 3);
  const reader = hosts.find(({ peer }) => peer !== null) as SimulatedPeer;
  const values = KEYS.map(key => {
    const read = sim.await(reader, { type: 'get', key, isLocal: false });
    return read.type === 'value' && read.value ? new TextDecoder().decode(read.value) : read.type;
  });
  if (new Set(values).size > 1) faults.push(`the items are ${values.join(' and ')}`);
  const expected = { committed: [NEW], aborted: [OLD], unknown: [OLD, NEW] }[outcome];
  if (!expected.includes(values[0] ?? '')) faults.push(`what is there is ${values[0]}`);
  return faults;
}
