import type { Value } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import {
  latestVersion,
  type LatestVersion,
  type RowSource,
} from '../../collections/remote/client-side.ts';
import { ringOf, type OperationContext } from '../../collections/remote/gateway-side.ts';
import { Rounds } from '../rounds.ts';
import type { Limits } from './limits.ts';
import { RETRY_MS } from './query-source.ts';
import { checkSize } from './reads.ts';
import { isInScope, type Fixed } from './rules.ts';
import { Source } from './source.ts';

/** All rows of a collection as the ring has them. The offline copies of all scopes are cut from it. */
export class WholeCopy {
  readonly scopes = new Set<CopySource>();
  readonly copy: RowSource;
  error: unknown = null;
  readonly #context: OperationContext;
  readonly #readings = new Rounds(() => this.#read());
  /** The changes of the current reading. A reading that fails halfway must not show. */
  #touched = new Set<string>();
  #cancelRetry = (): void => {};
  #isStopped = false;

  constructor(context: OperationContext) {
    this.#context = context;
    // Rows keep their versions and creation ids, which the client's outbox needs.
    this.copy = ringOf(context).source({ onStale: () => void this.#readings.next() }, row =>
      context.validator.current(row),
    );
    this.copy.listen(({ removed, added }) => {
      for (const key of [...removed, ...added.map(row => row.key)]) this.#touched.add(key);
    });
  }

  /** An old page needs it to know which fields the rows have lost. */
  get latest(): LatestVersion | undefined {
    return latestVersion(this.#context.store, this.#context.name);
  }

  sync(keys: readonly string[] | null): Promise<void> {
    this.copy.suspect(keys ?? undefined);
    return this.#readings.next();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelRetry();
    this.copy.stop();
  }

  async #read(): Promise<void> {
    this.#cancelRetry();
    try {
      await this.#context.open();
      await this.#context.awaitMerges();
      await this.copy.refresh();
      this.error = null;
    } catch (error) {
      this.error = error;
      if (!this.#isStopped) {
        this.#cancelRetry = this.#context.layout.environment.after(
          RETRY_MS,
          () => void this.sync(null),
        );
      }
    }
    const touched = this.#touched;
    if (this.error === null) this.#touched = new Set();
    for (const scope of this.scopes) scope.onRead(touched);
  }
}

/** The rows of one scope, for the offline copies of clients. */
export class CopySource extends Source {
  readonly #whole: { readonly value: WholeCopy; release(): void };
  readonly #scope: Fixed;
  readonly #limits: Limits;
  #byteCount = 0;
  #isFilled = false;

  constructor(whole: { readonly value: WholeCopy; release(): void }, scope: Fixed, limits: Limits) {
    super();
    this.#whole = whole;
    this.#scope = scope;
    this.#limits = limits;
    whole.value.scopes.add(this);
  }

  sync(keys: readonly string[] | null): Promise<void> {
    return this.#whole.value.sync(keys);
  }

  stop(): void {
    this.#whole.value.scopes.delete(this);
    this.#whole.release();
  }

  onRead(touched: ReadonlySet<string>): void {
    const whole = this.#whole.value;
    if (whole.error !== null) return this.fail(whole.error);
    const changes = new Map<string, Value | undefined>();
    let count = this.entries.size;
    for (const key of this.#isFilled ? touched : whole.copy.rows.keys()) {
      const [found, before] = [whole.copy.rows.get(key), this.entries.get(key)];
      const row = found && isInScope(found, this.#scope) ? found : undefined;
      changes.set(key, row);
      count += Number(row !== undefined) - Number(before !== undefined);
      this.#byteCount += (row ? sizeOf(row) : 0) - (before ? sizeOf(before) : 0);
    }
    this.#isFilled = true;
    let error: unknown = null;
    try {
      checkSize(count, this.#byteCount, this.#limits);
    } catch (refusal) {
      error = refusal;
    }
    this.change(changes, whole.latest ?? null, error);
  }
}
