import type { Value } from '../../../index.ts';
import { codeOf } from '../../../kit/errors.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { latestVersion, type StoredRow } from '../../collections/remote/client-side.ts';
import type { OperationContext } from '../../collections/remote/gateway-side.ts';
import { checkCopySize, type Section, type Sections } from './copy-sections.ts';
import type { Limits } from './limits.ts';
import { isInScope, partsOf, type Fixed } from './rules.ts';
import { Source } from './source.ts';

/** The rows of one scope, for the offline copies of clients. Each of its groups is a section, which all members share. */
export class CopySource extends Source {
  readonly #context: OperationContext;
  readonly #limits: Limits;
  /** Each section, and the rows that count of it. */
  readonly #scopes = new Map<Section, Fixed>();
  readonly #stops: (() => void)[] = [];
  /** The keys that have changed since the entries were set, each with the section that has said so last. */
  #touched = new Map<string, Section>();
  #byteCount = 0;
  #isFilled = false;

  constructor(sections: Sections, context: OperationContext, scope: Fixed, limits: Limits) {
    super();
    this.#context = context;
    this.#limits = limits;
    for (const part of partsOf(scope)) {
      const { value: section, release } = sections.take(context, part, limits);
      this.#scopes.set(section, section.isOneScope ? part : scope);
      section.listeners.add(this.#onNews);
      this.#stops.push(() => section.listeners.delete(this.#onNews), release);
    }
    sections.listeners.add(this.#onRead);
    this.#stops.push(() => sections.listeners.delete(this.#onRead));
  }

  get sections(): Section[] {
    return [...this.#scopes.keys()];
  }

  async sync(keys: readonly string[] | null): Promise<void> {
    await Promise.all(Array.from(this.#scopes.keys(), section => section.sync(keys)));
  }

  stop(): void {
    for (const stop of this.#stops) stop();
  }

  readonly #onNews = (section: Section, touched: Iterable<string>): void => {
    for (const key of touched) this.#touched.set(key, section);
    if (codeOf(section.error) === 'too-large') {
      this.entries.clear();
      this.#byteCount = 0;
      this.#isFilled = false;
    }
    if (!this.#isFilled) this.#touched.clear();
    // A lasting error must not be hidden by one that passes.
    const isHidden = !this.#isFilled && codeOf(this.error) === 'too-large';
    if (section.error !== null && !isHidden) this.fail(section.error);
  };

  /** Only one reading of all sections has a row that moves between two of them exactly once. */
  readonly #onRead = (read: ReadonlySet<Section>): void => {
    const { sections } = this;
    if (!sections.every(section => read.has(section) && section.error === null)) return;
    const touched = this.#touched;
    this.#touched = new Map();
    for (const section of this.#isFilled ? [] : sections) {
      for (const key of section.keys()) touched.set(key, section);
    }
    this.#isFilled = true;
    const changes = new Map<string, Value | undefined>();
    let count = this.entries.size;
    for (const [key, section] of touched) {
      const row = this.#rowOf(key, section);
      const before = this.entries.get(key);
      changes.set(key, row);
      count += Number(row !== undefined) - Number(before !== undefined);
      this.#byteCount += (row ? sizeOf(row) : 0) - (before ? sizeOf(before) : 0);
    }
    let error: unknown = null;
    try {
      checkCopySize(count, this.#byteCount, this.#limits);
    } catch (refusal) {
      // Each of several groups may be small enough for its other members.
      if (sections.length === 1 && sections[0]?.isOneScope) return sections[0].fail(refusal);
      error = refusal;
    }
    // An old page needs the latest version to know which fields the rows have lost.
    this.change(changes, latestVersion(this.#context.store, this.#context.name) ?? null, error);
  };

  #rowOf(key: string, likely: Section): StoredRow | undefined {
    const rowIn = (section: Section): StoredRow | undefined => {
      const row = section.row(key);
      const scope = this.#scopes.get(section);
      return row && scope && isInScope(row, scope) ? row : undefined;
    };
    let row = rowIn(likely);
    if (!row) for (const section of this.#scopes.keys()) row ??= rowIn(section);
    return row;
  }
}
