// The history of the book. Whenever a page has committed edits, it compares all entries with the ledger.
import {
  history,
  type History,
  type HistoryEntry,
} from '../../../../src/services/collections/history/index.ts';
import type { Book } from './book.ts';
import { codeOf, DAY_MS, type Group, type Tab } from './group.ts';
import { ofKind, type Edit, type Ledger } from './ledger.ts';

const KEEP_MS = 90 * DAY_MS;

interface Parts {
  readonly group: Group;
  readonly ledger: Ledger;
  /** The sides of a fork lack each other's entries until they merge, and may both commit an edit. */
  readonly hasOldFolder: boolean;
  onFault(text: string): void;
}

export class Chronicle {
  readonly counts = { historyReads: 0, checkedEntries: 0 };
  readonly #parts: Parts;
  readonly #pages = new WeakMap<Book, { readonly log: History; doneCount: number }>();
  /** Until then the vault was at its own quota, so the entries of earlier edits may have given way. */
  #fullUntilMs = -1;

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.group.onPage = (tab, page) => this.#open(tab, page);
  }

  #open({ name }: Tab, page: Book): void {
    const { group, ledger } = this.#parts;
    const isFull = group.log.quotaBytes < 2 ** 26;
    this.#fullUntilMs = isFull ? Infinity : Math.min(this.#fullUntilMs, group.sim.nowMs);
    const log = history(page.ring, { of: [page.entries, page.info], author: name });
    this.#pages.set(page, { log, doneCount: ledger.done.length });
  }

  look({ name, page }: Tab): void {
    const [{ group, ledger }, own] = [this.#parts, page && this.#pages.get(page)];
    if (!own || own.doneCount >= ledger.done.length) return;
    own.doneCount = Infinity;
    const { length } = ledger.done;
    this.#check(own.log).then(
      () => (own.doneCount = length),
      (error: unknown) => group.say(name, 'cannot read the history:', codeOf(error)),
    );
  }

  /** At the end of a life. It changes the book: the last deleted row comes back. */
  async audit(page: Book): Promise<void> {
    const { log } = this.#pages.get(page)!;
    const entries = await this.#check(log);
    const deletion = entries.find(({ changes }) => changes[0]!.type === 'delete');
    const { id, before } = deletion?.changes[0] ?? {};
    if (!deletion?.canRevert || this.#parts.hasOldFolder || (await page.entries.get(id!))) return;
    const outcome = await log.revert(deletion.id).catch(codeOf);
    const row = await page.entries.get(id!);
    if (row && row[page.field] === before?.[page.field]) return;
    this.#parts.onFault(`the deleted row ${id} does not come back: ${outcome}`);
  }

  async #check(log: History): Promise<readonly HistoryEntry[]> {
    const { group, ledger, hasOldFolder, onFault } = this.#parts;
    const { done } = ledger;
    const { entries } = await log.page({ size: 1_000 });
    if (hasOldFolder) return entries;
    // A shortened entry counts as lost.
    const found = entries.filter(({ canRevert }) => canRevert).map(keyOfEntry);
    const sinceMs = Math.max(this.#fullUntilMs, group.sim.nowMs - KEEP_MS);
    const due = done.filter(edit => this.#isDue(edit, sinceMs)).map(keyOfEdit);
    const possible = [...ledger.possible.map(keyOfEdit), 'Ann insert kitty'];
    for (const key of new Set([...found, ...due])) {
      const count = (keys: readonly string[]): number => keys.filter(one => one === key).length;
      // Of several deletions of a row, only one finds it.
      const [min, max] = [
        key.startsWith('delete') ? Math.min(count(due), 1) : count(due),
        count(possible),
      ];
      if (count(found) < min || count(found) > max) {
        onFault(`the history has ${count(found)} entries for "${key}", expected ${min} to ${max}`);
      }
    }
    this.counts.historyReads += 1;
    this.counts.checkedEntries += due.length;
    return entries;
  }

  /** Whether the edit has surely changed a row after that time. */
  #isDue({ kind, id, atMs, photo }: Edit, sinceMs: number): boolean {
    const { ledger } = this.#parts;
    if (atMs <= sinceMs) return false;
    if (kind === 'photo') return photo !== undefined;
    if (kind !== 'delete') return ['insert', 'text', 'payIn', 'settle'].includes(kind);
    const isInserted = ofKind(ledger.done, 'insert', id).length > 0;
    return isInserted && ofKind(ledger.possible, 'delete', id).every(one => one.atMs > sinceMs);
  }
}

/** An edit and its entry have the same key. */
function keyOfEdit({ tab, kind, id, number, cents, text, photo }: Edit): string {
  if (kind === 'delete') return `delete ${id}`;
  const detail = { payIn: cents, settle: number, text, photo: `${id} ${photo?.id}` }[
    kind as string
  ];
  return `${tab.name} ${kind} ${detail ?? id}`;
}

function keyOfEntry({ author, action, changes }: HistoryEntry): string {
  const { id, type, before, after } = changes[0]!;
  const text = (after['what'] ?? after['title']) as string | undefined;
  if (type === 'delete') return `delete ${id}`;
  if (action === null) return `${author} ${type} ${id}`;
  if (action === 'money.settle') return `${author} settle ${text}`;
  if (action === 'money.payIn') {
    return `${author} payIn ${Number(after['cents']) - Number(before['cents'])}`;
  }
  const photo = after['photo'] as { id: string } | null | undefined;
  return text ? `${author} text ${text}` : `${author} photo ${id} ${photo?.id}`;
}
