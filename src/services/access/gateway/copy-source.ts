import type { Value } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import type { CopyChanges, OperationContext } from '../../collections/remote/client-side.ts';
import { LocalCopy } from '../../collections/remote/gateway-side.ts';
import { Rounds } from '../rounds.ts';
import type { Limits } from './limits.ts';
import { RETRY_MS } from './query-source.ts';
import { checkSize } from './reads.ts';
import { isInScope, type Fixed } from './rules.ts';
import { Source } from './source.ts';

/** All rows of a collection as the ring has them. The offline copies of all scopes are cut from it. */
export class WholeCopy {
  readonly scopes = new Set<CopySource>();
  readonly rows: LocalCopy;
  error: unknown = null;
  readonly #context: OperationContext;
  readonly #readings = new Rounds(() => this.#read());
  /** The changes of the current reading. A reading that fails halfway must not show. */
  #touched = new Set<string>();
  readonly #keys = new Set<string>();
  #cancelRetry = (): void => {};
  #isStopped = false;

  constructor(context: OperationContext) {
    const { layout, open, validator } = context;
    this.#context = context;
    // Rows keep their versions and creation ids, which the client's outbox needs.
    this.rows = new LocalCopy(
      { layout, open, validator: { read: row => validator.current(row) } },
      () => void this.#readings.next(),
    );
    this.rows.listen(changes => this.#note(changes));
  }

  get keys(): ReadonlySet<string> {
    return this.#keys;
  }

  sync(keys: readonly string[] | null): Promise<void> {
    this.rows.suspect(keys ?? undefined);
    return this.#readings.next();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelRetry();
    this.rows.stop();
  }

  #note({ removed, added }: CopyChanges): void {
    for (const key of removed) this.#keys.delete(key);
    for (const { key } of added) this.#keys.add(key);
    for (const key of [...removed, ...added.map(row => row.key)]) this.#touched.add(key);
  }

  async #read(): Promise<void> {
    this.#cancelRetry();
    try {
      await this.#context.open();
      await this.#context.awaitMerges();
      await this.rows.refresh();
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
    for (const key of this.#isFilled ? touched : whole.keys) {
      const [found, before] = [whole.rows.get(key), this.entries.get(key)];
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
    this.change(changes, null, error);
  }
}
