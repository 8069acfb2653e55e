import { randomId, type Id } from '../src/core/kernel/identifier.ts';
import { Random } from '../src/simulation/world/random.ts';

/** What happens to a ring, peer by peer: peers are numbered from 1 in the order of their joins. */
export type Happening = { readonly atMs: number } & (
  | { readonly kind: 'join'; readonly peer: number; readonly position: Id }
  | { readonly kind: 'crash'; readonly peer: number }
  /** What `peer` says to `host` is late until `host` suspects it, and for `forMs` more. */
  | {
      readonly kind: 'suspect';
      readonly host: number;
      readonly peer: number;
      readonly forMs: number;
    }
);

export type Schedule = {
  /** In order of time. */
  readonly happenings: readonly Happening[];
  /** The ring has grown and had time to settle: the storm begins. */
  readonly grownMs: number;
  readonly endMs: number;
};

export type ScheduleOptions = {
  readonly seed: number;
  /** So many come one after the other, with time between for the ring to settle, */
  readonly nodes: number;
  readonly growIntervalMs: number;
  /** then nothing happens for so long, */
  readonly calmMs: number;
  /** and this long there is a storm. */
  readonly stormMs: number;
  /** So many join within the first `crowdMs` of the storm. */
  readonly crowd: number;
  readonly crowdMs: number;
  /** Mean of the exponential session times: as many join as crash. Null: nobody goes. */
  readonly sessionMs: number | null;
  /** The mean time between two false suspicions of the same peer; null: there are none. */
  readonly suspectMs: number | null;
};

/** Who joined less than this ago may have no neighbours yet. */
const SETTLED_MS = 3_000;

/** False suspicions last from the least to the most, evenly by order of magnitude. */
const SUSPECT_MS = [10, 10_000] as const;

type Member = { readonly peer: number; readonly position: Id; readonly sinceMs: number };

/** Makes a schedule. The same options give the same, and more kinds of trouble only add to it. */
export function makeSchedule(options: ScheduleOptions): Schedule {
  const random = new Random(options.seed ^ 0x2545f491);
  const joins = random.fork();
  const churn = random.fork();
  const doubts = random.fork();
  const happenings: Happening[] = [];
  const join = (peer: number, atMs: number): void =>
    void happenings.push({ kind: 'join', atMs, peer, position: randomId(() => joins.next()) });
  const { nodes, growIntervalMs, calmMs, stormMs, crowd, crowdMs } = options;
  const { sessionMs, suspectMs } = options;
  for (let i = 0; i < nodes; i++) join(i + 1, i * growIntervalMs);
  const grownMs = nodes * growIntervalMs + calmMs;
  const endMs = grownMs + stormMs;
  const times = Array.from({ length: crowd }, () => grownMs + joins.between(0, crowdMs));
  times.sort((a, b) => a - b).forEach((atMs, i) => join(nodes + 1 + i, atMs));
  if (sessionMs !== null) {
    let last = nodes + crowd;
    const live = Array.from({ length: nodes }, (_, i) => i + 1);
    for (let atMs = grownMs; ;) {
      atMs += churn.exponential(sessionMs / nodes);
      if (atMs >= endMs) break;
      const index = churn.below(live.length);
      happenings.push({ kind: 'crash', atMs, peer: live[index] ?? 0 });
      last += 1;
      live[index] = last;
      join(last, atMs + 1);
    }
  }
  happenings.sort((a, b) => a.atMs - b.atMs);
  if (suspectMs !== null) {
    const wait = () => doubts.exponential(suspectMs / nodes);
    happenings.push(...planDoubts(happenings, { fromMs: grownMs, endMs, wait }, doubts));
    happenings.sort((a, b) => a.atMs - b.atMs);
  }
  return { happenings, grownMs, endMs };
}

/** A peer seems dead to its predecessor, or to its successor, or to both. */
function planDoubts(
  happenings: readonly Happening[],
  span: { readonly fromMs: number; readonly endMs: number; readonly wait: () => number },
  random: Random,
): Happening[] {
  const doubts: Happening[] = [];
  const members: Member[] = [];
  let next = 0;
  for (let atMs = span.fromMs + span.wait(); atMs < span.endMs; atMs += span.wait()) {
    for (; (happenings[next]?.atMs ?? Infinity) <= atMs; next++) {
      update(members, happenings[next] as Happening);
    }
    const settled = members.filter(({ sinceMs }) => atMs - sinceMs >= SETTLED_MS);
    const index = random.below(settled.length);
    const peer = settled[index]?.peer;
    const [least, most] = SUSPECT_MS;
    const forMs = least * (most / least) ** random.next();
    const who = random.pick(['pred', 'succ', 'both'] as const);
    const sides = who === 'both' ? [-1, 1] : [who === 'pred' ? -1 : 1];
    for (const side of sides) {
      const host = settled.at((index + side) % settled.length)?.peer;
      if (peer === undefined || host === undefined || host === peer) continue;
      doubts.push({ kind: 'suspect', atMs, host, peer, forMs });
    }
  }
  return doubts;
}

/** Keeps the members in order of position. */
function update(members: Member[], happening: Happening): void {
  if (happening.kind === 'crash') {
    const index = members.findIndex(({ peer }) => peer === happening.peer);
    if (index >= 0) members.splice(index, 1);
  } else if (happening.kind === 'join') {
    const { peer, position, atMs } = happening;
    members.push({ peer, position, sinceMs: atMs });
    members.sort((a, b) => a.position - b.position);
  }
}
