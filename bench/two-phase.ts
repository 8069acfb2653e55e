import { EventQueue } from '../src/simulation/world/event-queue.ts';

export type TwoPhaseFigures = {
  /** From the call until the answer, and until every lock is gone, in message delays. */
  readonly delays: number;
  readonly endDelays: number;
  /** Between different peers. */
  readonly messages: number;
  /** Locks that are left because the coordinator has crashed, and for as long as it is away. */
  readonly blockedLocks: number;
};

type Participant = { readonly locks: Set<string>; readonly isSelf: boolean };

/**
 * Plain two-phase commit as a baseline: one coordinator, no copies of it, every owner of every item a
 * participant, all to one of them in one message. It waits for all of them, and nobody but the
 * coordinator can end what it has begun. Disks take no time. (Gray, "Notes on data base operating
 * systems", 1978, section 5.8.3.)
 *
 * `owners`: of each item; peer 0 coordinates. `crashesAfterVotes`: it is gone before it has told anybody.
 */
export function runTwoPhase(
  owners: readonly (readonly number[])[],
  crashesAfterVotes = false,
): TwoPhaseFigures {
  const queue = new EventQueue<() => void>();
  const participants = new Map<number, Participant>();
  owners.forEach((peers, item) => {
    for (const peer of peers) {
      const known = participants.get(peer) ?? { locks: new Set(), isSelf: peer === 0 };
      participants.set(peer, known);
      known.locks.add(`item ${item}`);
    }
  });
  const wanted = new Map([...participants].map(([peer, { locks }]) => [peer, [...locks]]));
  for (const { locks } of participants.values()) locks.clear();
  let [nowDelays, delays, messages, voteCount] = [0, 0, 0, 0];
  const send = ({ isSelf }: Participant, onArrival: () => void): void => {
    if (!isSelf) messages += 1;
    queue.push(nowDelays + (isSelf ? 0 : 1), onArrival);
  };
  const decide = (): void => {
    if (crashesAfterVotes) return;
    delays = nowDelays;
    for (const participant of participants.values()) {
      send(participant, () => {
        participant.locks.clear();
        send(participant, () => undefined); // Done: the coordinator may forget it.
      });
    }
  };
  for (const [peer, participant] of participants) {
    send(participant, () => {
      for (const item of wanted.get(peer) ?? []) participant.locks.add(item);
      send(participant, () => {
        voteCount += 1;
        if (voteCount === participants.size) decide();
      });
    });
  }
  for (let next = queue.pop(); next; next = queue.pop()) {
    nowDelays = next.atMs;
    next.item();
  }
  const blockedLocks = [...participants.values()].reduce((sum, { locks }) => sum + locks.size, 0);
  return { delays, endDelays: nowDelays, messages, blockedLocks };
}
