import { peerName } from '../../../../elements/index.ts';
import type { Metrics, MissingTabs, RingSnapshot, RingStatus, Tabring } from '../../../../index.ts';
import { formatDuration } from '../shared.ts';

const LAG_MS_MAX = 250;
const WAIT_MS_MAX = 1_000;
const ROUND_TRIP_MS_MAX = 1_000;
const NAMES_MAX = 5;

/** The state of a tab at one moment. */
export interface Reading {
  readonly snapshot: RingSnapshot;
  readonly metrics: Metrics;
  readonly missing: MissingTabs | null;
}

/** A `problem` event. */
export interface Incident {
  readonly atMs: number;
  readonly code: string;
  readonly message: string;
}

const STATUS_PROBLEMS: Partial<Record<RingStatus, string>> = {
  joining: 'This tab is looking for its place on the ring. Calls wait until it has one.',
  isolated: 'This tab reaches none of the other tabs. Check the network connection.',
  paused: 'The browser has frozen this page.',
  left: 'This tab has left the ring.',
};

export function read(ring: Tabring): Reading {
  return {
    snapshot: ring.snapshot(),
    metrics: ring.metrics({ slots: false }),
    missing: ring.missing,
  };
}

/** The current problems in plain words, the gravest first. */
export function findProblems({ snapshot, metrics, missing }: Reading): string[] {
  const { status, store, suspected, merging, replicas, links } = snapshot;
  const waitMs = Math.max(...Object.values(metrics.calls.normal).map(queue => queue.oldestWaitMs));
  const slow = links.filter(link => (link.roundTripMs ?? 0) > ROUND_TRIP_MS_MAX);
  const garbled = metrics.links.filter(link => link.malformedFrames > 0);
  const movingCount = replicas.frozenCells + replicas.learningCells;
  return [
    STATUS_PROBLEMS[status],
    missing &&
      `Some keys cannot be used until these tabs return: ${names(missing.peers.map(({ id }) => id))}.`,
    store.isFull && 'The storage is full. New data is kept only in memory.',
    suspected.length > 0 && `No answer from ${names(suspected)}.`,
    merging && 'Two rings are merging.',
    movingCount > 0 && 'Replicas are moving between tabs. Calls for their keys may wait.',
    metrics.lagMs > LAG_MS_MAX &&
      `This page is busy: timers are up to ${Math.round(metrics.lagMs)} ms late.`,
    waitMs > WAIT_MS_MAX && `Calls have been waiting for ${formatDuration(waitMs)}.`,
    slow.length > 0 &&
      `A round trip to ${names(slow.map(({ peer }) => peer))} takes over a second.`,
    garbled.length > 0 && `Malformed messages came from ${names(garbled.map(({ peer }) => peer))}.`,
    store.kind === 'memory' && 'This tab stores nothing on disk. Its replicas end with the page.',
  ].filter(problem => typeof problem === 'string');
}

/** A report for a bug ticket. It has no keys or values, and not the name of the network, which lets others join. */
export function reportOf(ring: Tabring, incidents: readonly Incident[]): string {
  const reading = read(ring);
  const { network: _network, members: _members, fingers: _fingers, ...snapshot } = reading.snapshot;
  const report = {
    at: new Date(ring.environment.wallMs()).toISOString(),
    userAgent: navigator.userAgent,
    problems: findProblems(reading),
    incidents,
    configuration: ring.configuration,
    snapshot,
    metrics: reading.metrics,
  };
  return JSON.stringify(report, null, 2);
}

function names(peers: readonly string[]): string {
  const rest = peers.length > NAMES_MAX ? ` and ${peers.length - NAMES_MAX} more` : '';
  return peers.slice(0, NAMES_MAX).map(peerName).join(', ') + rest;
}
