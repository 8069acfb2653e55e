import type { Value } from '../../../index.ts';
import { codeOf } from '../../../kit/errors.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { latestVersion } from '../../collections/remote/client-side.ts';
import type { OperationContext } from '../../collections/remote/gateway-side.ts';
import { checkCopySize, type Section, type Sections } from './copy-sections.ts';
import type { Limits } from './limits.ts';
import { isInScope, type Fixed } from './rules.ts';
import { Source } from './source.ts';

/** The rows of one scope, for the offline copies of clients. */
export class CopySource extends Source {
  readonly #context: OperationContext;
  readonly #section: { readonly value: Section; release(): void };
  readonly #scope: Fixed;
  readonly #limits: Limits;
  #byteCount = 0;
  #isFilled = false;

  constructor(sections: Sections, context: OperationContext, scope: Fixed, limits: Limits) {
    super();
    this.#context = context;
    this.#section = sections.take(context, scope, limits);
    this.#scope = scope;
    this.#limits = limits;
    this.#section.value.listeners.add(this.#onRead);
  }

  sync(keys: readonly string[] | null): Promise<void> {
    return this.#section.value.sync(keys);
  }

  stop(): void {
    this.#section.value.listeners.delete(this.#onRead);
    this.#section.release();
  }

  readonly #onRead = (touched: Iterable<string>): void => {
    const section = this.#section.value;
    if (codeOf(section.error) === 'too-large') {
      this.entries.clear();
      [this.#byteCount, this.#isFilled] = [0, false];
    }
    if (section.error !== null) return this.fail(section.error);
    const changes = new Map<string, Value | undefined>();
    let count = this.entries.size;
    for (const key of this.#isFilled ? touched : section.keys()) {
      const [found, before] = [section.row(key), this.entries.get(key)];
      const row = found && isInScope(found, this.#scope) ? found : undefined;
      changes.set(key, row);
      count += Number(row !== undefined) - Number(before !== undefined);
      this.#byteCount += (row ? sizeOf(row) : 0) - (before ? sizeOf(before) : 0);
    }
    this.#isFilled = true;
    let error: unknown = null;
    try {
      checkCopySize(count, this.#byteCount, this.#limits);
    } catch (refusal) {
      if (section.isOneScope) return section.fail(refusal);
      error = refusal;
    }
    // An old page needs the latest version to know which fields the rows have lost.
    this.change(changes, latestVersion(this.#context.store, this.#context.name) ?? null, error);
  };
}
