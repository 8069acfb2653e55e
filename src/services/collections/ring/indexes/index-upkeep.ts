import { codeOf, isContended } from '../../../../kit/errors.ts';
import { reportLasting } from '../../support/environment.ts';
import { drainBacklog, isMisplaced } from '../schema/backlog.ts';
import { CollectionError } from '../../model/errors.ts';
import { isFolded } from '../../model/folded.ts';
import { buildIndexes } from './index-builder.ts';
import { clearDropped } from './index-removal.ts';
import {
  findIndex,
  type IndexDeclaration,
  type IndexRecord,
  type SchemaRecord,
} from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import type { OnRun } from '../runs/sorted-map.ts';
import type { StoreCallOptions } from '../../support/store.ts';
import { within } from '../../support/waiting.ts';
import { fieldsOfRule } from '../../model/constraints/intervals.ts';
import { latestOf } from '../../model/schema/versions.ts';
import { lacksSpans } from '../constraints/row-checks.ts';
import { enforceNewChecks } from '../constraints/stored-checks.ts';
import { checksOf } from '../../support/declared-checks.ts';

/** Keeps the stored schema in line with what this page declares: builds indexes, and brings old rows up to date. */
export class IndexUpkeep {
  readonly #context: OperationContext;
  /** Null if the indexes are right for rows of any age. */
  readonly #backlog: IndexDeclaration | null;
  /** The ids under which the declarations were stored when this tab last saw them. */
  readonly #ids = new Map<IndexDeclaration, string>();
  readonly #warned = new Set<string>();
  #building: Promise<void> | undefined;
  #hasDeclared = false;
  /** Whether the page has called `ready`, which rejects if an index cannot be built. */
  #isAwaited = false;

  constructor(context: OperationContext) {
    this.#context = context;
    const { version, defaulted } = context.validator;
    const indexed = context.indexes.flatMap(({ fields }) => fields);
    const fields = [...new Set([...(defaulted ?? indexed), ...indexed.filter(isFolded)])].sort();
    const isNeeded = version > 0 || fields.length > 0;
    this.#backlog = isNeeded
      ? { fields: [], isUnique: false, wants: { version, fields }, ...(defaulted && { defaulted }) }
      : null;
  }

  /**
   * Adds what is missing, and begins to build it. What was dropped while this tab was open is not added again. `read`: see
   * `Layout.declare`.
   */
  async open(onBusy: () => void, read?: Promise<SchemaRecord>): Promise<void> {
    const schema = await this.#declare(false, read);
    if (isSettled(schema)) return;
    this.build().then(
      async () => this.#reportRefusal(await this.#context.layout.schema(1)),
      (error: unknown) =>
        isContended(error) ? onBusy() : reportLasting(this.#context.layout.environment, error),
    );
  }

  async ready(): Promise<void> {
    const { layout } = this.#context;
    this.#isAwaited = true;
    let schema = await this.#declare(true);
    while (!isSettled(schema)) {
      await this.build();
      schema = await layout.readSchema();
    }
    const backlog = this.#backlog && findIndex(schema, this.#backlog);
    const refusal =
      this.#refusal(schema) ??
      (backlog && (await drainBacklog(this.#context, backlog, {}))[0]?.error);
    if (refusal) throw refusal;
  }

  /** Returns whether there was such an index. */
  async drop(index: IndexDeclaration): Promise<boolean> {
    const { layout } = this.#context;
    const found = findIndex(await layout.readSchema(), index);
    if (found) await layout.drop(found.id);
    await clearDropped(layout);
    return found !== undefined;
  }

  /** The backlog of the rows that may be in the wrong place of this index; null if there can be none. */
  backlogOf(index: IndexDeclaration): IndexDeclaration | null {
    const fields = index.span ? [...index.fields, ...fieldsOfRule(index.span)] : index.fields;
    const wants = this.#backlog?.wants;
    const isAffected =
      wants && (wants.version > 0 || fields.some(one => wants.fields.includes(one)));
    return isAffected ? this.#backlog : null;
  }

  /** See `OperationContext`. */
  async catchUp(
    index: IndexDeclaration,
    options: StoreCallOptions,
    onRun?: OnRun,
  ): Promise<boolean> {
    const { layout } = this.#context;
    const declared = this.backlogOf(index);
    if (!declared) return true;

    const schema = await layout.schema(1, options);
    const backlog = findIndex(schema, declared);
    if (!backlog) return false;

    // Later pages drop the oldest backlog, and clear it. So a drain counts only if its backlog is still there afterwards.
    const isKept = async (): Promise<boolean> =>
      findIndex(await layout.readSchema(options), declared)?.id === backlog.id;
    const isNewest = schema.indexes.findLast(({ wants }) => wants) === backlog;
    try {
      return (await this.#drain(index, backlog, options, onRun)) && (isNewest || (await isKept()));
    } catch (error) {
      if (codeOf(error) !== 'busy' || (await isKept())) throw error;
      return false;
    }
  }

  async #drain(
    index: IndexDeclaration,
    backlog: IndexRecord,
    options: StoreCallOptions,
    onRun: OnRun | undefined,
  ): Promise<boolean> {
    if (!backlog.isReady) {
      // The index itself is complete, so the page has no reason to expect `index-building`: wait.
      const { timeoutMs = Infinity, signal } = options;
      if (!(await within(this.#context.layout.environment, this.build(), timeoutMs, signal))) {
        const text = `the rows of ${this.#context.name} are still being upgraded: await ready()`;
        throw new CollectionError('index-building', text);
      }
    }
    let isRight = true;
    for (const { error, row } of await drainBacklog(this.#context, backlog, options, onRun)) {
      if (codeOf(error) !== 'duplicate') throw error;
      this.#warn(error); // One row of an outdated page must not stop all queries.
      isRight &&= !(await isMisplaced(this.#context, index, row));
    }
    return isRight;
  }

  async #declare(isForced: boolean, read?: Promise<SchemaRecord>): Promise<SchemaRecord> {
    const declared = [...this.#context.indexes, ...(this.#backlog ? [this.#backlog] : [])];
    const wanted = ({ dropped = [] }: SchemaRecord): IndexDeclaration[] =>
      declared.filter(each => isForced || !dropped.some(({ id }) => id === this.#ids.get(each)));
    const { layout, key, files } = this.#context;
    const latest = await latestOf(this.#context);
    const mayReplace = !this.#hasDeclared;
    const checks = checksOf(this.#context);
    const wishes = { key, indexes: wanted, files, latest, checks, mayReplace };
    const schema = await layout.declare(wishes, read);
    this.#hasDeclared = true;
    for (const each of declared) {
      const id = findIndex(schema, each)?.id;
      if (id !== undefined) this.#ids.set(each, id);
    }
    return schema;
  }

  /** Why a declared index could not be built. */
  #refusal(schema: SchemaRecord): CollectionError | undefined {
    const gone = this.#context.indexes.filter(each => !findIndex(schema, each));
    const ids = new Set(gone.map(each => this.#ids.get(each)));
    const reason = schema.dropped?.find(each => each.reason && ids.has(each.id))?.reason;
    return reason && new CollectionError(reason.code, reason.message);
  }

  /** A page that runs without a unique index that it declares must hear of that. */
  #reportRefusal(schema: SchemaRecord): void {
    const refusal = this.#refusal(schema);
    if (refusal && !this.#isAwaited) this.#context.layout.environment.reportError(refusal);
  }

  #warn(error: unknown): void {
    if (!(error instanceof Error) || this.#warned.has(error.message)) return;
    this.#warned.add(error.message);
    // oxlint-disable-next-line no-console -- No call is there to reject.
    console.warn(`tabring: some rows of ${this.#context.name} cannot be indexed: ${error.message}`);
  }

  /** Like `build`, but it also adds the span index of a `noOverlap` that lacks one. */
  // Stored: a schema from before 0.5.0 has no span index.
  async complete(): Promise<void> {
    if (lacksSpans(await this.#context.layout.schema(1))) await this.#declare(false);
    await this.build();
  }

  /** Builds the indexes that are not ready, and enforces new checks. Calls share the work. */
  build(): Promise<void> {
    this.#building ??= buildIndexes(this.#context, this.#backlog)
      .then(() => enforceNewChecks(this.#context.layout))
      .then(() => clearDropped(this.#context.layout))
      .finally(() => (this.#building = undefined));
    return this.#building;
  }
}

function isSettled({ indexes, dropped = [], hasNewChecks }: SchemaRecord): boolean {
  if (hasNewChecks) return false;
  return indexes.every(({ isReady }) => isReady) && dropped.every(({ isCleared }) => isCleared);
}
