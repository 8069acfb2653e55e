// Compares what a new device reads at the end of a life with the ledger.
import type { Conflict } from '../../../../src/index.ts';
import type { Book, Entry } from './book.ts';
import { codeOf, type Group } from './group.ts';
import { ofKind, type Edit, type Ledger } from './ledger.ts';
import { auditNotes } from './notes.ts';
import { editsOf, type OldFolder } from './old-folder.ts';

export type AuditParts = {
  readonly group: Group;
  readonly ledger: Ledger;
  readonly page: Book;
  readonly oldFolder: OldFolder | undefined;
  /** Whether the files of the vault were at their quota at some time in this period. */
  hadNoQuota(fromMs: number, toMs: number): boolean;
  onFault(text: string): void;
};

/** All that the people of a page see. */
export async function viewOf({ entries, info, field, editor }: Book): Promise<string> {
  const rows = (await entries.localRows()).map(row => `${row.id} ${row[field]} ${row.photo?.id}`);
  return JSON.stringify([rows.sort(), await info.localRows(), editor.text.toJSON()]);
}

export async function audit(parts: AuditParts): Promise<void> {
  const { group, page, ledger, oldFolder, onFault } = parts;
  const listed = await listedKeys(parts);
  const rows = await page.entries.where({}).all();
  const [{ done, possible }, ids] = [ledger, new Set(rows.map(({ id }) => id))];
  const unlisted = done.filter(({ id }) => !listed.has(id));
  for (const { id } of ofKind(unlisted, 'insert')) {
    if (!ids.has(id as string) && !ofKind(possible, 'delete', id)[0]) {
      onFault(`the row ${id} is lost`);
    }
  }
  for (const { id } of ofKind(unlisted, 'delete')) {
    // An insertion that a restore has taken back is sent again if it is still in its outbox, perhaps after the deletion.
    const [insert] = ofKind(possible, 'insert', id);
    const isSentAgain = group.words.undone && insert?.state === 'unsure' && !insert.doneMs;
    if (ids.has(id as string) && !isSentAgain) onFault(`the deleted row ${id} is back`);
  }
  for (const row of rows.filter(({ id, pair }) => !pair && !listed.has(id))) {
    await auditExpense(parts, row);
  }
  for (const pair of new Set(ofKind(done, 'settle').map(({ id }) => id))) {
    const { length } = rows.filter(row => row.pair === pair);
    // The rule against a second payment is in an action's code, which a merge does not run.
    if (oldFolder?.isContested(ofKind(possible, 'settle', pair)) && length <= 2) continue;
    if (length !== 1) onFault(`${pair} has ${length} payments`);
  }
  if (!listed.has('kitty')) await auditKitty(parts);
  await auditNotes(parts);
}

/** The rows in conflict. Only those may be listed that both sides of a fork have touched. */
async function listedKeys({ page, ledger, oldFolder, onFault }: AuditParts): Promise<Set<unknown>> {
  const conflicts = await page.ring.conflicts();
  for (const conflict of [...conflicts, ...(await page.entries.conflicts())]) {
    const { collection, key = conflict.id, kept, other } = conflict as Partial<Conflict>;
    const { pair } = (other ?? kept ?? {}) as Partial<Entry>;
    if (oldFolder?.isContested(editsOf(ledger, collection, pair || key))) continue;
    onFault(`a false conflict: ${JSON.stringify(conflict).slice(0, 300)}`);
  }
  return new Set(conflicts.map(({ key }) => key));
}

/** Each field has the value of an edit that no later one has replaced, and the photo opens. */
async function auditExpense(parts: AuditParts, row: Entry): Promise<void> {
  const { group, page, ledger, onFault } = parts;
  const [{ id }, { done, possible }] = [row, ledger];
  const [insert] = ofKind(possible, 'insert', id);
  if (!insert) return onFault(`the rejected row ${id} is there`);
  const fields = [
    { kind: 'text', found: row[page.field], valueOf: (edit: Edit) => edit.text ?? id },
    { kind: 'photo', found: row.photo?.id, valueOf: (edit: Edit) => edit.photo?.id },
  ] as const;
  for (const { kind, found, valueOf } of fields) {
    const isReplaced = (edit: Edit): boolean =>
      ofKind(done, kind, id).some(
        later =>
          edit === insert ||
          later.atMs > (edit.doneMs ?? Infinity) ||
          (later.tab === edit.tab && later.number > edit.number),
      );
    const candidates = [insert, ...ofKind(possible, kind, id)];
    if (candidates.some(edit => valueOf(edit) === found && !isReplaced(edit))) continue;
    onFault(`an edit of the ${kind} of ${id} is lost`);
  }
  if (!row.photo) return;
  const opens = await group.within(
    90_000,
    page.entries.file(id, 'photo').then(() => 'ok', codeOf),
  );
  const source = ledger.edits.find(edit => edit.photo?.id === row.photo?.id)!;
  if (opens === 'ok' || mayLackPhoto(parts, source)) return;
  onFault(`the photo of edit ${source.number} does not open: ${opens}`);
}

/** Only a stranger, who does not return, may have a file that did not fit or was in a lost folder. */
function mayLackPhoto({ hadNoQuota, group, oldFolder }: AuditParts, edit: Edit): boolean {
  const { tab, atMs, doneMs = group.sim.nowMs } = edit;
  return tab.isStranger && (hadNoQuota(atMs, doneMs) || oldFolder?.isOnLostSide(edit) === true);
}

/** The kitty has each committed payment once, and any subset of those whose outcome nobody has seen. */
async function auditKitty({ page, ledger, onFault }: AuditParts): Promise<void> {
  const payments = ofKind(ledger.possible, 'payIn');
  let restCents = (await page.info.get('kitty'))!.cents;
  let sums = 1n; // Bit n is set if some subset adds up to n.
  for (const { state, cents = 0 } of payments) {
    if (state === 'done') restCents -= cents;
    else sums |= sums << BigInt(cents);
  }
  if (restCents < 0 || !((sums >> BigInt(restCents)) & 1n)) {
    onFault(`the kitty is off by ${restCents}`);
  }
}
