import type { Constraint, IntervalRule, Referrer } from './constraints/constraint.ts';

/** An index as all tabs know it, whether their code declares it or not: so each can write to it. */
export type IndexRecord = {
  readonly id: string;
  readonly fields: readonly string[];
  readonly isUnique: boolean;
  /** Has an entry of every row: it may be read. It is written to in any case. */
  readonly isReady: boolean;
  /** Makes it a backlog: a list of the rows that do not have this shape. See backlog.ts. */
  readonly wants?: RowShape;
  /** Of a backlog: the fields that are known to have a default in the pages that want this shape. */
  readonly defaulted?: readonly string[];
  readonly constraints?: readonly Constraint[];
  /** Makes it the span index of a `noOverlap`, which no query reads. See constraints/span-index.ts. */
  readonly span?: IntervalRule;
};

/** What a version of a page expects of stored rows. */
export type RowShape = {
  readonly version: number;
  readonly fields: readonly string[];
};

/** The highest version that has opened the collection with an `upgrade`. See schema/versions.ts. */
export type LatestVersion = {
  readonly version: number;
  /** The fields that it declares. */
  readonly fields: readonly string[];
  /** Those that a row may lack. */
  readonly optional: readonly string[];
};

/** An index that was removed. */
export type DroppedIndex = {
  readonly id: string;
  /** Whether its entries are deleted. */
  readonly isCleared: boolean;
  /** Why it could not be built. */
  readonly reason?: { readonly code: 'duplicate' | 'invalid-row'; readonly message: string };
};

export type StoredCheck = {
  readonly name: string;
  /** The highest `version` of the collection in a page that has declared it. Only a higher one can remove it. */
  readonly version: number;
};

export type SchemaRecord = {
  /** Grows with every change. The bounds of each run of rows have that by which rows are written there. */
  readonly number: number;
  readonly indexes: readonly IndexRecord[];
  /** The map of the rows. Random, as are the ids of indexes: so networks that were founded apart can meet. */
  readonly rows: string;
  /** The key field. Missing in collections of releases that did not record it. */
  readonly key?: string;
  readonly dropped?: readonly DroppedIndex[];
  /** Where a deletion has to look for rows that refer to its row. The schema of that collection decides. */
  readonly referrers?: readonly Referrer[];
  readonly latest?: LatestVersion;
  /** The fields that any page has declared as `files`. Every tab keeps their pins. */
  readonly files?: readonly string[];
  /** The `checks` that pages have declared. A page that lacks one must not write. */
  readonly checks?: readonly StoredCheck[];
  /** Set until the bounds of all rows have the number of a schema with these checks. */
  readonly hasNewChecks?: true;
  /** A continuation has made the collection anew, because it had no copy of it. See merges/without-copy.ts. */
  readonly isStandIn?: true;
};

/** What a page's code wants of an index. */
export type IndexDeclaration = Pick<
  IndexRecord,
  'fields' | 'isUnique' | 'wants' | 'defaulted' | 'constraints' | 'span'
>;

/** A constraint as a page declares it. `name` is its key in the options. */
export type DeclaredOn<Parent> = {
  readonly name: string;
  readonly index: IndexDeclaration;
  readonly constraint: Constraint;
  /** The collection that a reference names; null if that is its own, and for other constraints. */
  readonly parent: Parent | null;
};
