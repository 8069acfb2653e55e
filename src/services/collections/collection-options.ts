import { isRecord } from '../../kit/checks.ts';
import type { WaitOptions } from '../../kit/waiting.ts';
import type { Check } from './support/check-types.ts';
import type { BackgroundOptions } from './support/environment.ts';
import { checks, invalid } from './model/errors.ts';
import type { IndexField } from './model/folded.ts';
import type { IndexDeclaration } from './ring/layout.ts';
import type { Versioning } from './model/schema/row-validator.ts';
import type { InputOf, OutputOf, StandardSchema } from './model/schema/standard-schema.ts';

type FieldOf<Row> = keyof Row & string;

/** A rule of the option `noOverlap`. */
export interface NoOverlapOptions<Row> {
  /** Only rows with the same values in these fields are compared. Default: all rows are. */
  readonly equal?: readonly IndexField<Row>[];
  /** The field with the start of the interval, inclusive: a number or a string. ISO times with an offset compare as instants. */
  readonly from: FieldOf<Row>;
  /** The field with its end, exclusive. `Infinity` means "for ever", and is stored as `Number.MAX_VALUE`. */
  readonly to: FieldOf<Row>;
  /** Makes an end that is null or missing mean "for ever". Default false: such a row is exempt. */
  readonly openEnd?: boolean;
}

/** A collection, as the option `references` needs it. */
interface Referenced {
  readonly name: string;
  readonly row: StandardSchema;
}

/** The long form of an entry of the option `references`. */
export interface ReferenceOptions {
  /** The collection that has the referred rows, or `'self'`. */
  readonly to: Referenced | 'self';
  /** With `'cascade'`, the deletion of a row deletes the rows that refer to it. Default `'restrict'`: it rejects. */
  readonly onDelete?: 'cascade' | 'restrict';
}

/** Options of `collection`. */
export interface CollectionOptions<Schema extends StandardSchema> extends BackgroundOptions {
  /** Validates each row before it is stored. Any Standard Schema validator works. Without one, any object is a row. */
  readonly row: Schema;
  /** The primary key field, whose values are strings or numbers. Default `id`. */
  readonly key?: FieldOf<OutputOf<Schema>>;
  /** Secondary indexes, by names of your choice. Each lists the fields that it sorts by, in order. */
  readonly indexes?: Readonly<Record<string, readonly IndexField<OutputOf<Schema>>[]>>;
  /**
   * Unique indexes: no two rows may have the same values in these fields. Rows with a null or missing field are exempt.
   */
  readonly unique?: Readonly<Record<string, readonly IndexField<OutputOf<Schema>>[]>>;
  /**
   * Intervals that must not overlap, by names of your choice. A write that breaks a rule rejects with `overlap`. Rows
   * with a null or missing field are exempt.
   */
  readonly noOverlap?: Readonly<Record<string, NoOverlapOptions<OutputOf<Schema>>>>;
  /**
   * Fields that hold the key of a row of another collection or of `'self'`, or null. A write rejects with `not-found`
   * if that row does not exist, and its deletion rejects with `referenced` unless it cascades.
   */
  readonly references?: {
    readonly [Field in FieldOf<OutputOf<Schema>>]?: Referenced | 'self' | ReferenceOptions;
  };
  /**
   * Rules of your own, by names of your choice. Each runs at the end of every transaction, for each row of this collection
   * that it has changed, and throws to refuse it with `check-failed`. The names are stored: a page that lacks one cannot
   * write. Null removes a check, if `version` is higher than in the pages that have it.
   */
  readonly checks?: Readonly<Record<string, Check<OutputOf<Schema>> | null>>;
  /**
   * Fields that hold an `Attachment`, or null. Its file is kept for as long as a row has it, and `file` reads it. A peer
   * that declares this opens `tabring/files`, and keeps files for others.
   */
  readonly files?: readonly FieldOf<OutputOf<Schema>>[];
  /** The version of the rows that this page stores, a non-negative integer. Default 0. */
  readonly version?: number;
  /**
   * Converts a row that was stored with a lower `version`. Returns the row as it is to be stored: the result does not
   * pass through the validator. May be called more than once for a row.
   */
  upgrade?(stored: Record<string, unknown>, version: number): object | Promise<object>;
  /** The fields that `search` looks in. */
  readonly search?: readonly FieldOf<OutputOf<Schema>>[];
  /**
   * Keeps a copy of the rows in this browser, and sends `insert`, `put`, `delete` and `update` with a patch through the
   * outbox. These calls then resolve when they are saved there, before they are committed. Default false.
   */
  readonly offline?: boolean;
  /**
   * Lets an offline `update`, `put` or `delete` replace changes that its author has not seen, as suits a row that only says
   * where a person was last. Default false: the outbox rejects such a write with `changed`.
   */
  readonly lastWriteWins?: boolean;
  /**
   * Decides a row when two lineages merge, and both have changed the same field or inserted the row. `theirs` is the
   * row of the lineage that stays, and `base` the one from which `mine` was changed, if there was one and it is known.
   * Return the whole row to store. By default the other fields are combined, and `conflicts` lists the rest. If the base
   * is not known, any result but `mine` or `theirs` itself lists the row. May be called more than once for a change.
   */
  readonly onMerge?: (rows: {
    readonly mine: OutputOf<Schema>;
    readonly theirs: OutputOf<Schema>;
    readonly base: OutputOf<Schema> | undefined;
    /** `theirs` with the fields that only `mine` has changed. Without `base`, those that only `mine` has. */
    readonly combined: OutputOf<Schema>;
    /** The fields in conflict. `combined` has their values from `theirs`. */
    readonly fields: readonly (keyof OutputOf<Schema> & string)[];
  }) => InputOf<Schema> | undefined | Promise<InputOf<Schema> | undefined>;
  /**
   * Resolves a conflict when two separately founded networks merge. `theirs` is a row of the network that stays; it has
   * the same key as `mine`, or one of its unique values. Return the row to store under the key of `mine`. By default
   * `theirs` wins a key, `mine` loses a unique field, and `conflicts` lists either. May be called more than once for a row.
   */
  readonly onConflict?: (
    mine: OutputOf<Schema>,
    theirs: OutputOf<Schema>,
  ) => InputOf<Schema> | undefined | Promise<InputOf<Schema> | undefined>;
}

/** `CollectionOptions` without the types of the fields. */
export interface UntypedOptions extends Versioning, BackgroundOptions {
  readonly row?: StandardSchema | undefined;
  readonly key?: string;
  readonly indexes?: Readonly<Record<string, readonly string[]>>;
  readonly unique?: Readonly<Record<string, readonly string[]>>;
  readonly noOverlap?: unknown;
  readonly references?: unknown;
  readonly checks?: Readonly<Record<string, Check<never> | null>>;
  readonly files?: readonly string[];
  readonly search?: readonly string[];
  readonly offline?: boolean;
  readonly lastWriteWins?: boolean;
  readonly onMerge?: ((rows: never) => unknown) | undefined;
  readonly onConflict?: ((mine: never, theirs: never) => unknown) | undefined;
}

/** Options of `Collection.search`. */
export interface SearchOptions extends WaitOptions {
  /** The maximum number of hits. Default 20. */
  readonly limit?: number;
  /** How long to wait for the local copy to be complete, in ms. Default 5,000. */
  readonly waitMs?: number;
}

/** Options of `Collection.observeSearch`. */
export interface ObserveSearchOptions extends Pick<SearchOptions, 'limit'> {
  /** Called when a search fails. The search is retried unless the error is permanent. Default: the collection's. */
  readonly onError?: (error: unknown) => void;
}

/** The result of a search. */
export interface SearchResult<Row> {
  /** The matching rows, best first. */
  readonly hits: readonly { readonly row: Row; readonly score: number }[];
  /** False if the local copy was still loading, so that hits may be missing. */
  readonly isComplete: boolean;
}

/** Throws `invalid-argument` for options of the wrong type. The validator and the indexes are checked where they are read. */
export function checkOptions(options: UntypedOptions): void {
  if (!isRecord(options)) {
    throw checks.refusal('options', 'an object such as { row: validator }', options);
  }
  const {
    row,
    search = [],
    files = [],
    onMerge,
    onConflict,
    offline,
    lastWriteWins,
  } = options as UntypedOptions;
  // A validator in the wrong place would silently leave the rows unchecked.
  const isValidator = (value: unknown): boolean => '~standard' in Object(value);
  if (row === undefined && [options, ...Object.values(options)].some(isValidator)) {
    throw invalid('the validator must be the option row, as in { row: validator }');
  }
  if (!Array.isArray(search)) {
    throw checks.refusal('search', "an array of fields such as ['title']", search);
  }
  if (!Array.isArray(files) || !files.every(field => typeof field === 'string')) {
    throw checks.refusal('files', "an array of fields such as ['photo']", files);
  }
  const { checks: named = {} } = options as UntypedOptions;
  if (!isRecord(named)) throw checks.refusal('checks', 'an object of named functions', named);
  for (const [name, check] of Object.entries(named)) {
    if (check !== null) checks.type(`checks.${name}`, check, 'function');
  }
  checks.optional('function', { onMerge, onConflict });
  checks.optional('boolean', { offline, lastWriteWins });
}

export function declarations(indexes: unknown, isUnique: boolean): IndexDeclaration[] {
  if (indexes === undefined) return [];
  if (!isRecord(indexes)) {
    const expected = "an object such as { agenda: ['owner', 'due'] }";
    throw checks.refusal(isUnique ? 'unique' : 'indexes', expected, indexes);
  }
  return Object.entries(indexes).map(([name, fields]: [string, unknown]) => {
    const isList = Array.isArray(fields) && fields.length > 0;
    if (
      !isList ||
      !fields.every(field => typeof field === 'string') ||
      new Set(fields).size < fields.length
    ) {
      throw invalid(`the index ${name} must be a non-empty array of distinct field names`);
    }
    return { fields, isUnique };
  });
}
