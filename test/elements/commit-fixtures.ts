import type { PeerRef } from '../../src/core/kernel/machine.ts';
import type { CommitStep, CommitTrace } from '../../src/core/transaction/transaction-contract.ts';

export interface CommitOptions {
  readonly counter?: number;
  readonly outcome?: CommitTrace['outcome'];
  readonly isSettled?: boolean;
  readonly keys?: readonly string[];
  /** The participant that votes against it. */
  readonly refuser?: PeerRef;
}

/**
 * The trace of a commit that goes as it should, of two keys with three owners each among five peers:
 * the first one manages, the next three are its home. 10 ms for every message.
 */
export function commitOf(refs: readonly PeerRef[], options: CommitOptions = {}): CommitTrace {
  const { counter = 1, outcome = 'committed', isSettled = true, refuser } = options;
  const { keys = ['account/Ada', 'account/Ben'] } = options;
  const [manager, ...others] = refs.slice(0, 5).map(({ peer }) => peer);
  const owners = keys.map((_, item) => others.slice(item % 2, 3 + (item % 2)));
  const replicatedManagers = owners[0]!;
  const participants = [...new Set(owners.flat())];
  const refusers = refuser ? [refuser.peer] : [];
  const steps: CommitStep[] = [
    ...participants.map(peer => ({ type: 'prepare', atMs: 0, peer }) as const),
    ...participants.map(peer => {
      const own = refusers.filter(one => one === peer);
      return { type: 'accepted', atMs: 20, peer, voters: [peer], refusers: own } as const;
    }),
    { type: 'decided', atMs: 20, peer: null },
  ];
  if (isSettled) {
    steps.push(...participants.map(peer => ({ type: 'acknowledged', atMs: 40, peer }) as const), {
      type: 'settled',
      atMs: 40,
      peer: null,
    });
  }
  return {
    id: { manager: manager!, incarnation: 1, counter },
    manager: manager!,
    replicatedManagers,
    items: keys.map((key, item) => ({ key, isRead: false, participants: owners[item]! })),
    unitCount: 1,
    outcome,
    isSettled,
    steps,
  };
}
