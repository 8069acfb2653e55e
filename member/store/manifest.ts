import { Cursor, Malformed } from './cursor.ts';
import type { Log } from './log-file.ts';

/** The files that make up a LevelDB after one edit of its manifest. */
export type Version = {
  /** The first log whose writes are not in the tables. */
  readonly log: number;
  /** The size of each table, by its number. */
  readonly tables: ReadonlyMap<number, number>;
  /** The tables have no change with a higher number. */
  readonly sequence: number;
  /** The offset in the manifest at which that edit ends. */
  readonly endsAt: number;
};

/** The fields of an edit, numbered as in LevelDB's `version_edit.cc`. */
const FIELD = {
  comparator: 1,
  log: 2,
  nextFile: 3,
  sequence: 4,
  compactionPointer: 5,
  deletedTable: 6,
  newTable: 7,
  previousLog: 9,
} as const;

type Draft = { log: number | null; sequence: number; readonly tables: Map<number, number> };

/**
 * Applies the edits of a manifest, and yields the version after each. All versions share one map of tables, so only the
 * latest is valid. Throws `Malformed`.
 */
export function* versionsOf({ writes, ends }: Log): Generator<Version> {
  const draft: Draft = { log: null, sequence: 0, tables: new Map() };

  for (const [index, parts] of writes.entries()) {
    apply(new Cursor(Buffer.concat(parts)), draft);

    // A manifest begins with a list of tables, and a later edit names the log.
    const { log, sequence, tables } = draft;
    if (log !== null) yield { log, sequence, tables, endsAt: ends[index] ?? 0 };
  }
}

function apply(edit: Cursor, draft: Draft): void {
  const skipText = (): void => void edit.take(edit.varint());

  while (!edit.isAtEnd) {
    const field = edit.varint();
    // The length of the comparator's name, a number, or a level.
    const first = edit.varint();

    if (field === FIELD.comparator) edit.take(first);
    else if (field === FIELD.log) draft.log = first;
    else if (field === FIELD.sequence) draft.sequence = first;
    else if (field === FIELD.compactionPointer) skipText();
    else if (field === FIELD.deletedTable) draft.tables.delete(edit.varint());
    else if (field === FIELD.newTable) {
      draft.tables.set(edit.varint(), edit.varint());
      skipText();
      skipText();
    } else if (field !== FIELD.nextFile && field !== FIELD.previousLog) throw new Malformed();
  }
}
