import * as v from 'valibot';
import {
  collection,
  type Collection,
  type RowConflict,
} from '../../../../src/services/collections/index.ts';
import { Tabring } from '../../../../src/index.ts';
import type {} from './ring.ts';

/**
 * A page that joins the network of its address, as `ring.ts` does, settles keys of two networks by
 * keeping both values, and notes what it is told of them: `?network=…&signaling=…`.
 */
export interface Conflict {
  readonly key: string;
  readonly mine: unknown;
  readonly theirs: unknown;
  readonly kept: unknown;
}

type Note = { id: string; by: string; title: string };

declare global {
  interface Window {
    /** Conflicts that this page was told of by an event, oldest first. */
    conflicts: Conflict[];
    notes: Collection<Note> | undefined;
    /** The events of `notes` about rows that have lost a unique value. */
    rowConflicts: RowConflict<Note>[];
  }
}

const query = new URLSearchParams(location.search);
window.conflicts = [];
window.rowConflicts = [];

const ring = await Tabring.join({
  network: query.get('network') ?? 'test',
  signaling: query.get('signaling') ?? undefined,
  mayFound: 'always',
  onLineageConflict: (_key, mine, theirs) => [theirs ?? null, mine ?? null],
  // Others are looked for more often than by default: a test waits for it.
  config: { merge: { probeMs: 1_000, probeMsMax: 2_000, patrolMs: 2_000 } },
});
ring.on('lineageconflict', ({ key, mine, theirs, kept }) => {
  window.conflicts.push({ key, mine, theirs, kept });
});
window.notes = collection(ring, 'notes', {
  row: v.object({ id: v.string(), by: v.string(), title: v.string() }),
  indexes: { byAuthor: ['by'] },
  unique: { title: ['title'] },
});
window.notes.on('conflict', conflict => window.rowConflicts.push(conflict));
window.ring = ring;
