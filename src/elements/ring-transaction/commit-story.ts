import type { PeerId } from '../../core/kernel/machine.ts';
import type { CommitStep, CommitTrace } from '../../core/transaction/transaction-contract.ts';

/** A message from one peer to another, or between two roles of one peer. */
export interface Flight {
  readonly from: PeerId;
  readonly to: PeerId;
  readonly fromMs: number;
  readonly untilMs: number;
  /** Whether it is a vote against the transaction. */
  readonly isRefusal?: boolean;
}

export type PhaseName = 'prepare' | 'vote' | 'accepted' | 'lead' | 'decision' | 'acknowledged';

/** One phase of the commit: the messages of one kind, in the order of their times. */
export interface Phase {
  readonly name: PhaseName;
  readonly title: string;
  readonly text: string;
  /** When the first message was sent. */
  readonly beganMs: number;
  /** When the last message had arrived. */
  readonly endedMs: number;
  readonly flights: readonly Flight[];
}

type Part = Omit<Phase, 'beganMs' | 'endedMs'>;

/**
 * Splits a commit into its phases. The manager knows only when it sent and received messages: a message and its
 * answer are assumed to have taken equally long.
 */
export function tellCommit(trace: CommitTrace): Phase[] {
  const votes = votesOf(trace);
  const parts: Part[] = [prepare(trace, votes), vote(trace, votes)];
  const proposed = stepsOf(trace, 'propose')[0];
  if (proposed) parts.push(accepted(trace, proposed.atMs));
  const lead = stepsOf(trace, 'lead')[0];
  if (lead) parts.push(ended(trace, lead.atMs));
  parts.push(decision(trace), acknowledged(trace));
  return parts.map(part => {
    const { flights } = part;
    const beganMs = Math.min(...flights.map(flight => flight.fromMs));
    const endedMs = Math.max(...flights.map(flight => flight.untilMs));
    return { ...part, beganMs: finite(beganMs), endedMs: finite(endedMs) };
  });
}

/** All peers that take part in the commit, each once. */
export function castOf({ manager, replicatedManagers, items }: CommitTrace): PeerId[] {
  const participants = items.flatMap(item => item.participants);
  return [...new Set([manager, ...replicatedManagers, ...participants])];
}

/** When the caller had its answer; null if the trace does not show that. */
export function decidedMs(trace: CommitTrace): number | null {
  return stepsOf(trace, 'decided')[0]?.atMs ?? null;
}

function stepsOf({ steps }: CommitTrace, type: CommitStep['type']): CommitStep[] {
  return steps.filter(step => step.type === type);
}

/** The votes that the manager has received; only the first of each participant. */
function votesOf(trace: CommitTrace): Flight[] {
  const flights = new Map<PeerId, Flight>();
  for (const { atMs, peer, refusers = [] } of stepsOf(trace, 'accepted')) {
    if (peer === null || flights.has(peer)) continue;
    const isRefusal = refusers.includes(peer);
    flights.set(peer, {
      from: peer,
      to: trace.manager,
      fromMs: atMs / 2,
      untilMs: atMs,
      isRefusal,
    });
  }
  return [...flights.values()];
}

function prepare(trace: CommitTrace, votes: readonly Flight[]): Part {
  const flights = stepsOf(trace, 'prepare').flatMap(({ peer, atMs }): Flight[] => {
    if (peer === null) return [];
    const firstVoteMs = Math.min(...votes.filter(({ from }) => from === peer).map(v => v.fromMs));
    const untilMs = Number.isFinite(firstVoteMs) ? firstVoteMs : (decidedMs(trace) ?? atMs) / 2;
    return [{ from: trace.manager, to: peer, fromMs: atMs, untilMs: Math.max(atMs, untilMs) }];
  });
  const repeats = stepsOf(trace, 'repeat').length;
  const again = repeats > 0 ? ` ${repeats} of the requests had to be resent.` : '';
  const keys = trace.items.length === 1 ? 'the key' : `${trace.items.length} keys`;
  const text = `The writer asks the replicas to lock ${keys}.${again}`;
  return { name: 'prepare', title: 'Prepare', text, flights };
}

function vote(trace: CommitTrace, flights: readonly Flight[]): Part {
  const voters = new Set(flights.map(({ from }) => from));
  const refusers = new Set(flights.filter(flight => flight.isRefusal).map(({ from }) => from));
  const all = new Set(trace.items.flatMap(item => item.participants));
  const no = refusers.size > 0 ? `, ${refusers.size} of them against` : '';
  const text = `${voters.size} of ${all.size} peers voted${no}. If all agree in time, that decides.`;
  return { name: 'vote', title: 'Vote', text, flights };
}

/** The phase that follows if a participant disagreed or did not answer in time. */
function accepted(trace: CommitTrace, atMs: number): Part {
  const text =
    'They did not all agree in time, so the replicas of the first key accept the majority’s result.';
  return { name: 'accepted', title: 'Accepted', text, flights: toHome(trace, atMs) };
}

/** The phase that follows if not all votes came in time, or the owners of a key had just changed. */
function ended(trace: CommitTrace, atMs: number): Part {
  const text = 'Votes are missing, so the writer asks the replicas of the first key to decide.';
  return { name: 'lead', title: 'Ended early', text, flights: toHome(trace, atMs) };
}

/** Messages to the replicated managers, from `fromMs` until the decision. */
function toHome(trace: CommitTrace, fromMs: number): Flight[] {
  const untilMs = Math.max(fromMs, decidedMs(trace) ?? fromMs);
  return trace.replicatedManagers.map(to => ({ from: trace.manager, to, fromMs, untilMs }));
}

function decision(trace: CommitTrace): Part {
  const fromMs = decidedMs(trace) ?? 0;
  const answers = new Map(stepsOf(trace, 'acknowledged').map(({ peer, atMs }) => [peer, atMs]));
  const flights = castOf(trace)
    .filter(peer => peer !== trace.manager || answers.has(peer))
    .map(to => {
      const untilMs = (fromMs + (answers.get(to) ?? fromMs)) / 2;
      return { from: trace.manager, to, fromMs, untilMs };
    });
  const text =
    trace.outcome === 'committed'
      ? 'Commit: the replicas store the new values and unlock.'
      : 'Abort: the replicas unlock, and nothing changes.';
  return { name: 'decision', title: 'Decision', text, flights };
}

function acknowledged(trace: CommitTrace): Part {
  const fromMs = decidedMs(trace) ?? 0;
  const flights = stepsOf(trace, 'acknowledged').flatMap(({ peer, atMs }): Flight[] =>
    peer === null
      ? []
      : [{ from: peer, to: trace.manager, fromMs: (fromMs + atMs) / 2, untilMs: atMs }],
  );
  const text = trace.isSettled
    ? 'All peers have confirmed.'
    : `${flights.length} ${flights.length === 1 ? 'has' : 'have'} confirmed so far.`;
  return { name: 'acknowledged', title: 'Acknowledged', text, flights };
}

function finite(ms: number): number {
  return Number.isFinite(ms) ? ms : 0;
}
