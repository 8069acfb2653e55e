import * as v from 'valibot';
import { count, key, valueBytes } from '../../kernel/schema.ts';
import { version } from '../content/version.ts';
import { groups, slotRuns } from '../views/slot-runs.ts';
import { view } from '../views/view.ts';

/** Refuse new writes, and capture each slot when it has no write lock left. `fence` is a random number. */
const snapshotFence = v.object({ type: v.literal('snapshot.fence'), fence: count });

/** Accept writes again. Keep the capture only if it is the one named here. */
const snapshotRelease = v.object({
  type: v.literal('snapshot.release'),
  fence: count,
  capture: v.nullable(count),
});

/** The captured cells. In the answer to a release: those that have stayed fenced, and active in the same epoch. */
const snapshotCells = v.object({
  type: v.literal('snapshot.cells'),
  /** A random number, so that a capture is never taken for that of another run. */
  capture: count,
  groups: groups(v.object({ slots: slotRuns, view, replicas: v.array(count) })),
  /** Only after a release: the digest and `collected` of each slot, in the order of the groups. */
  contents: v.array(v.tuple([v.string(), count])),
  /** Another network is being merged into this one. */
  isMerging: v.boolean(),
});

/** Send a page of these slots, the first one from behind `after`. Free all slots that are not `kept`. */
const snapshotRead = v.object({
  type: v.literal('snapshot.read'),
  capture: count,
  kept: slotRuns,
  slots: slotRuns,
  after: v.nullable(key),
});

const snapshotReadOk = v.object({
  type: v.literal('snapshot.readOk'),
  /** In the order of slots and keys, with deletions. Null if the capture has been dropped. */
  items: v.nullable(v.array(v.tuple([count, key, version, v.nullable(valueBytes)]))),
  hasMore: v.boolean(),
});

export const snapshotRequests = [snapshotFence, snapshotRelease, snapshotRead] as const;

export const snapshotAnswers = [snapshotCells, snapshotReadOk] as const;

export type SnapshotFence = v.InferOutput<typeof snapshotFence>;
export type SnapshotRelease = v.InferOutput<typeof snapshotRelease>;
export type SnapshotCells = v.InferOutput<typeof snapshotCells>;
export type SnapshotRead = v.InferOutput<typeof snapshotRead>;
export type SnapshotReadOk = v.InferOutput<typeof snapshotReadOk>;
