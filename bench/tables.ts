import { HISTORIES, type BalanceRow, type History } from './balance.ts';
import type { ClaimFigures } from './claims.ts';
import type { CommitFigures } from './commits.ts';
import { MOVES, type MovesRow } from './moves.ts';
import type { ClaimsRow, OverlayRow } from './rows.ts';
import { table, whole } from './table.ts';
import type { Scenario } from './two-claimants.ts';

const tenths = (value: number): string => value.toFixed(1);
const hundredths = (value: number): string => value.toFixed(2);

/** Below this a peer's share of what all have in common is most of what is measured. */
const HEAP_NODES_MIN = 256;

/** The tables of sizes: routing; messages; failures and merges. */
export function overlayTables(rows: readonly OverlayRow[]): string {
  const log = (nodes: number, base: number): number => Math.log(nodes) / Math.log(base);
  const routing = table(
    [
      'N',
      'k',
      'hops, mean',
      'hops, 99 %',
      'log_k N',
      'log2 N',
      'fingers',
      '(k − 1)·log_k N',
      'links',
      'heap, KiB',
    ],
    rows.map(({ nodes, arity, figures }) => [
      whole(nodes),
      arity,
      hundredths(figures.hopsMean),
      figures.hopsP99,
      hundredths(log(nodes, arity)),
      hundredths(log(nodes, 2)),
      tenths(figures.fingers),
      tenths((arity - 1) * log(nodes, arity)),
      tenths(figures.links),
      nodes < HEAP_NODES_MIN ? '–' : whole(figures.heapKiB),
    ]),
  );
  const messages = table(
    [
      'N',
      'at rest: heartbeats',
      'all else',
      'in churn: heartbeats',
      'all else',
      'lookups answered in churn',
      'a join',
      'until joined',
      'broadcast, messages per peer',
      'its depth',
    ],
    rows.map(({ nodes, figures, joinMessages }) => [
      whole(nodes),
      whole(figures.restHeartbeats),
      whole(figures.restOthers),
      whole(figures.churnHeartbeats),
      whole(figures.churnOthers),
      `${tenths(100 * figures.churnAnswered)} %`,
      whole(joinMessages),
      `${whole(figures.joinMs)} ms`,
      hundredths(figures.broadcastMessages) +
        (figures.broadcastReached < 1
          ? ` (${tenths(100 * figures.broadcastReached)} % reached)`
          : ''),
      figures.broadcastDepth,
    ]),
  );
  const failures = table(
    [
      'N',
      'crash until perfect, mean',
      'longest',
      'merge by gossip, delays',
      'messages per peer',
      'linear merge, delays',
      'messages per peer',
    ],
    rows.map(({ nodes, figures, gossip, linear }) => [
      whole(nodes),
      `${whole(figures.healMsMean)} ms`,
      `${whole(figures.healMsMax)} ms`,
      whole(gossip.delays),
      tenths(gossip.messagesPerPeer),
      linear ? whole(linear.delays) : 'left out',
      linear ? tenths(linear.messagesPerPeer) : '–',
    ]),
  );
  return [routing, messages, failures].join('\n\n');
}

const SCENARIO_NAMES: Readonly<Record<Scenario, (row: ClaimsRow) => string>> = {
  founding: ({ joins }) => `everybody at once: ${joins} joins`,
  joins: ({ joins }) => `flash crowd: ${joins} joins`,
  crashes: ({ joins, crashes }) => `churn: ${crashes} crashes, ${joins} joins`,
  suspicions: ({ joins, crashes, suspicions }) =>
    `churn: ${crashes} crashes, ${joins} joins; and ${suspicions} false suspicions`,
};

export function claimsTable(rows: readonly ClaimsRow[]): string {
  const cell = ({ conflicts, conflictMs }: ClaimFigures): string =>
    `${whole(conflicts)} (${tenths(conflictMs / 1_000)} s)`;
  const share = ({ unclaimedShare }: ClaimFigures): string =>
    `${hundredths(100 * unclaimedShare)} %`;
  return table(
    [
      'N',
      'what happened',
      'in',
      'relaxed ring',
      'Chord, ranges',
      'Chord, answers',
      'unclaimed: relaxed ring',
      'Chord',
      'not in place: relaxed ring',
      'Chord',
    ],
    rows.map(row => [
      row.nodes,
      SCENARIO_NAMES[row.scenario](row),
      `${whole(row.seconds)} s`,
      cell(row.relaxedRing),
      cell(row.chordRanges),
      cell(row.chordAnswers),
      share(row.relaxedRing),
      share(row.chordRanges),
      row.misplacedRelaxedRing,
      row.misplacedChord,
    ]),
  );
}

const HISTORY_NAMES: Readonly<Record<History, string>> = {
  oneByOne: 'one by one',
  atOnce: 'all at once',
  churned: 'half replaced',
  halved: 'half left',
  refilled: 'refilled',
  random: 'random',
};

/** Two tables: cells of a peer; owners of a slot. */
export function balanceTables(rows: readonly BalanceRow[]): string {
  const names = HISTORIES.map(history => HISTORY_NAMES[history]);
  const sizes = table(
    ['N', 'f', ...names.map((name, i) => (i === 0 ? `most / fewest cells: ${name}` : name))],
    rows.map(({ nodes, degree, balances }) => [
      whole(nodes),
      degree,
      ...HISTORIES.map(history => {
        const balance = balances[history];
        return balance ? `${hundredths(balance.most)} / ${hundredths(balance.fewest)}` : '–';
      }),
    ]),
  );
  const owners = table(
    ['N', 'f', ...names.map((name, i) => (i === 0 ? `owners of a slot: ${name}` : name))],
    rows.map(({ nodes, degree, balances }) => [
      whole(nodes),
      degree,
      ...HISTORIES.map(history => {
        const balance = balances[history];
        if (!balance) return '–';
        const share = balance.doubled > 0 ? ` (${tenths(100 * balance.doubled)} %)` : '';
        return `${hundredths(balance.owners)}${share}`;
      }),
    ]),
  );
  return [sizes, owners].join('\n\n');
}

/** What joins, leaves and crashes cost, and what items take of memory. */
export function movesTable(rows: readonly MovesRow[], itemHeapKiB: number): string {
  const kib = (bytes: number): string => tenths(bytes / 1_024);
  const moves = table(
    [
      'N',
      'event',
      'cells that move',
      'messages',
      'KiB sent',
      'KiB that must move',
      'until all serve',
    ],
    rows.flatMap(({ nodes, moves: byKind }) =>
      MOVES.map(kind => {
        const { cells, messages, bytes, dueBytes, ms } = byKind[kind];
        const name = `a ${kind}`;
        return [
          whole(nodes),
          name,
          whole(cells),
          whole(messages),
          kib(bytes),
          kib(dueBytes),
          `${whole(ms)} ms`,
        ];
      }),
    ),
  );
  return `${moves}\n\n1,000 items of 200 bytes take ${whole(itemHeapKiB)} KiB of heap, with the copy in the simulated store.`;
}

/** What transactions cost; how they fare where many want the same; and single figures. */
export function commitTables(rows: readonly CommitFigures[]): string {
  const costs = table(
    [
      'N',
      'keys written',
      'delays until the answer',
      'with reading first',
      'messages',
      'two-phase commit: delays',
      'messages',
    ],
    rows.flatMap(({ nodes, costs: ofRing }) =>
      ofRing.map(cost => [
        whole(nodes),
        cost.items === 1 ? '1' : `${cost.items}, ${cost.isTogether ? 'one group' : 'apart'}`,
        tenths(cost.delays),
        tenths(cost.readDelays),
        whole(cost.messages),
        cost.twoPhaseDelays,
        cost.twoPhaseMessages,
      ]),
    ),
  );
  const paths = table(
    ['N', 'a write of one key', 'delays', 'messages', 'strict writes at an owner'],
    rows.flatMap(({ nodes, paths: ofRing }) =>
      ofRing.map(({ what, delays, messages, strictWrites }) => [
        whole(nodes),
        what,
        ...[delays, messages, strictWrites].map(value => tenths(value)),
      ]),
    ),
  );
  const contention = table(
    ['N', 'keys', 'clients', 'commits a second', 'median', '99 %', 'runs of each', 'given up'],
    rows.flatMap(({ nodes, contention: ofRing }) =>
      ofRing.map(figures => [
        whole(nodes),
        whole(figures.keys),
        figures.clients,
        whole(figures.perSecond),
        `${whole(figures.msMedian)} ms`,
        `${whole(figures.msP99)} ms`,
        tenths(figures.attempts),
        `${tenths(100 * figures.failedShare)} %`,
      ]),
    ),
  );
  const singles = table(
    [
      'N',
      'processor time of one write',
      'with encoding',
      'takeover, mean',
      'most',
      'two-phase commit: locks left for good',
    ],
    rows.map(row => [
      whole(row.nodes),
      `${whole(row.writeUs)} µs`,
      `${whole(row.writeUsEncoded)} µs`,
      `${whole(row.takeoverMs)} ms`,
      `${whole(row.takeoverMsMax)} ms`,
      row.twoPhaseBlocked,
    ]),
  );
  return [costs, paths, contention, singles].join('\n\n');
}
