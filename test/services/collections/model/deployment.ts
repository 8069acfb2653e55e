import { faultsOf, isItem, itemsOf, type Rows, type Terms } from './model.ts';
import { rulesOf } from './page.ts';
import type { Bulk, Id, Operation, Query, Read, Release, Schema, Write } from './program.ts';

export type Call = Write | Operation | Read | Bulk | { readonly type: 'undo' | 'revert' };

/** The model of a new version: which rules may be in force, and which calls may be refused because of it. */
export class Deployment {
  /** A page of release 1 has been loaded. */
  hasBegun = false;
  /** Such a page has used the ring, so all tabs keep its rules. */
  isStored = false;
  /** Its `ready` has resolved. */
  isReady = false;
  /** Old rows have broken the new unique index, which is then removed until a page builds it again. */
  isUniqueInDoubt = false;
  /** Whether that has been so at any time. */
  hadDuplicates = false;
  /** The keys of the rows that have broken a rule of release 1. */
  readonly broken = new Set<Id>();
  readonly #schema: Schema;

  constructor(schema: Schema) {
    this.#schema = schema;
  }

  termsOf(release: Release): Terms {
    const { hasDefault = false, hasTransform = false, hasColor = false } = this.#schema;
    const fields = { hasDefault, hasTransform, hasColor: hasColor && release === 1 };
    return { ...fields, ...rulesOf(this.#schema, release) };
  }

  /** The terms under which a page of this release may commit. */
  variantsOf(release: Release): Terms[] {
    let variants = [this.termsOf(release)];
    for (const name of ['unique', 'noOverlap', 'list', 'parent'] as const) {
      const rule = this.#schema[name];
      if (!rule?.isLate || !this.hasBegun) continue;
      const isSure =
        (release === 1 || this.isStored) && !(name === 'unique' && this.isUniqueInDoubt);
      const forms = [
        rule,
        ...(release === 0 && rule.cascades ? [{ ...rule, cascades: false }] : []),
        ...(isSure ? [] : [undefined]),
      ];
      variants = variants.flatMap(terms => forms.map(form => ({ ...terms, [name]: form })));
    }
    return variants;
  }

  /** Called with each state of the rows. */
  note(rows: Rows): void {
    const terms = this.termsOf(1);
    for (const row of this.hasBegun ? itemsOf(rows) : []) {
      const faults = faultsOf(rows, row, terms);
      if (faults.length > 0) this.broken.add(row.id);
      this.isUniqueInDoubt ||= faults.includes('duplicate');
      this.hadDuplicates ||= this.isUniqueInDoubt;
    }
  }

  /** Whether the rows may have a higher version than such a page. */
  isBehind(release: Release): boolean {
    return this.hasBegun && release === 0 && this.#schema.renamed !== undefined;
  }

  /** The terms of a local run on upgraded rows, in which such a page does not find the renamed field. */
  blindTermsOf(release: Release): Terms {
    const rules: Record<string, string> = {
      code: 'unique',
      room: 'noOverlap',
      to: 'noOverlap',
      list: 'list',
    };
    const rule = this.isBehind(release) && rules[this.#schema.renamed!];
    return { ...this.termsOf(release), ...(rule && { [rule]: undefined }) };
  }

  /** The codes with which a call may be refused, although the rows permit it. */
  excuses(call: Call, release: Release, rows: Rows): string[] {
    if ('operations' in call) {
      // Its earlier operations may create the row that a later one replaces.
      return call.operations.flatMap(one => this.excuses(one, release, rows));
    }
    if (!this.hasBegun) return [];
    if (call.type === 'claim') {
      const operations = [
        { type: 'bump', row: call.row } as const,
        ...(call.won ?? []),
        ...(call.lost ?? []),
      ];
      return this.excuses({ type: 'action', operations }, release, rows);
    }
    const query = 'query' in call ? call.query : undefined;
    const needsIndex = query ? query.by !== 'id' : /delete|undo|revert/.test(call.type);
    const isInDoubt = this.isUniqueInDoubt && query?.by === 'code';
    return [
      ...(this.isBehind(release) && this.#isOutdated(call, rows) ? ['outdated'] : []),
      ...(needsIndex && !this.isReady ? ['index-building'] : []),
      ...(isInDoubt ? ['no-index', 'index-building'] : []),
      // The new page may have rewritten the row.
      ...(/undo|revert/.test(call.type) && release === 0 ? ['changed'] : []),
    ];
  }

  #isOutdated(call: Exclude<Call, { operations: unknown }>, rows: Rows): boolean {
    const { renamed = '', unique, noOverlap, list } = this.#schema;
    const isRuled = Boolean({ code: unique, room: noOverlap, to: noOverlap, list }[renamed]);
    const uses = ({ by }: Query): boolean =>
      by === renamed || (renamed === 'room' && ['price', 'from'].includes(by));
    switch (call.type) {
      case 'insert':
        return isRuled && isItem(call.row.id);
      case 'put':
        return isItem(call.row.id) && (isRuled || rows.has(call.row.id));
      case 'update': {
        const row = rows.get(call.row.id)?.row ?? {};
        const isGone = (field: string) => field === renamed || !(field in row);
        return isItem(call.row.id) && (isRuled || Object.keys(call.row).some(isGone));
      }
      case 'delete':
        return isRuled;
      case 'all':
      case 'first':
      case 'count':
      case 'pages':
        return uses(call.query);
      case 'sql':
        return renamed === 'price';
      case 'search':
        return renamed === 'note';
      case 'get':
      case 'localRows':
      case 'throw':
        return false;
      default:
        return true;
    }
  }
}
