import * as Y from 'yjs';
import { CollectionError, OutboxError } from '../../services/collections/index.ts';
import {
  failureOf,
  isSameValue,
  type Failure,
  type Inserts,
  type Rejection,
  type Revision,
  type SavedAction,
} from '../../services/collections/remote/text-side.ts';
import { initialIdOf } from './initial.ts';
import {
  abandonmentOf,
  erasedBy,
  makesRoom,
  rowOf,
  rowsOf,
  StoredDocument,
  updateIdOf,
  wasteOf,
  type DocumentRow,
  type StoredUpdate,
} from './rows.ts';
import type { Space } from './space.ts';
import { addsTo, attempt, deletionsOf, docOf, erasesFrom, NO_CHANGE } from './updates.ts';

/** The code of a rejection whose text builds on content that its document lacks. */
export const MISSING = 'depends-on-rejected';

interface Subject {
  readonly name: string;
  /** Its committed rows. */
  readonly stored: readonly DocumentRow[];
  /** Their content; null if the document is deleted. */
  readonly doc: Y.Doc | null;
  /** The document of a provider that has ended. */
  readonly state: Uint8Array | null;
}

const idOf = (action: SavedAction): string => updateIdOf(rowOf(action));

/** Whether a rejection has a whole document. A batch has waste. */
export function isWhole({ action }: Rejection): boolean {
  return rowOf(action).waste === 0 && !rowOf(action).isDeleted;
}

/**
 * Keeps this promise for one document: a saved batch is in the document, or in its one rejection.
 *
 * 1. The rejection has the whole document as its author had it: the rows that the copy had, and all batches.
 * 2. It is written in the transaction that replaces the copy. A restore or a deletion leaves no other trace of those rows.
 * 3. It goes when the committed rows have all that it has.
 */
export class DocumentReview {
  readonly #space: Space;
  readonly #subject: Subject;
  readonly #inserts: Inserts<DocumentRow>;
  readonly #revision: Revision;
  readonly #doc: Y.Doc;
  /** The rows of all its actions. */
  readonly #own: readonly DocumentRow[];
  /** By their ids. The parts of one update may be committed, rejected and pending. */
  readonly #updates: ReadonlyMap<string, StoredUpdate>;

  constructor(space: Space, subject: Subject, inserts: Inserts<DocumentRow>, revision: Revision) {
    this.#space = space;
    this.#subject = subject;
    this.#revision = revision;
    const isOwn = (action: SavedAction): boolean => rowOf(action).document === subject.name;
    const isText = (action: SavedAction): boolean => isOwn(action) && !rowOf(action).isDeleted;
    // The author's own deletion ends the text that was typed before it.
    const deletion = [...inserts.committed, ...inserts.pending].findLast(
      one => isOwn(one) && !isText(one),
    );
    const counts = (one: SavedAction): boolean =>
      isText(one) && one.position > (deletion?.position ?? 0);
    const committed = inserts.committed.filter(counts);
    const pending = inserts.pending.filter(counts);
    const rejected = inserts.rejected.filter(({ action }) => isText(action));
    const lost = inserts.lost.filter(row => row.document === subject.name);
    this.#inserts = { ...inserts, committed, pending, rejected, lost };
    this.#doc = subject.doc ?? new Y.Doc();
    this.#own = [...committed, ...pending, ...rejected.map(({ action }) => action)].map(rowOf);
    const updates = updatesOf([...subject.stored, ...lost, ...this.#own]);
    this.#updates = new Map(updates.map(update => [update.id, update]));
  }

  run(): void {
    const { committed, pending, rows, isMoved } = this.#inserts;
    const rejected = this.#inserts.rejected.filter(rejection => this.#keeps(rejection));
    const batches = rejected.filter(rejection => !isWhole(rejection));
    const arriving = new Set(pending.map(idOf));
    const unapplied = committed.filter(
      one => rows && !arriving.has(idOf(one)) && this.#has(addsTo, one),
    );
    const groundless = this.#groundless();
    this.#withdraw(groundless);
    for (const rejection of new Map(batches.map(one => [idOf(one.action), one])).values()) {
      this.#sendErasure(rejection);
    }
    const [first] = [...rejected.map(({ action }) => action), ...unapplied, ...groundless];
    const isNews = batches.length + unapplied.length + groundless.length > 0;
    if (!first || !(isNews || isMoved || this.#subject.state)) return;
    for (const { action } of rejected.slice(1)) this.#revision.dismiss(action);
    const row = this.#wholeRow();
    // With more text it gets another id, so that a user cannot dismiss what the page has not shown yet.
    const isSame = isSameValue(row.bytes, rowOf(first).bytes);
    const action = { ...first, ...(!isSame && { writer: updateIdOf(row) }), args: row };
    this.#revision.reject({ action, failure: this.#failure(rejected, groundless.length > 0) });
  }

  /** Whether the update of an action passes this test. False if it lacks parts, or Yjs cannot read it. */
  #has(test: typeof addsTo, action: SavedAction, doc = this.#doc): boolean {
    const update = this.#updates.get(idOf(action));
    return !!update && !!attempt(() => test(doc, update.bytes()));
  }

  /** Whether a rejection has text that is not saved. Otherwise it is dismissed. */
  #keeps({ action, failure: { code } }: Rejection): boolean {
    const row = rowOf(action);
    if (idOf(action) === initialIdOf(row.document) && code === 'duplicate') {
      // Another person's initial content has won. This one matters only if text builds on it.
      const isNeeded = this.#own.length > 1 && this.#has(addsTo, action);
      if (isNeeded) insertUpdate(this.#space, this.#revision, row, row.bytes);
    } else if (!this.#has((_, update) => !!Y.decodeUpdate(update), action)) {
      return false; // Nothing tells whether it is saved, so it stays as it is.
    } else if (!this.#inserts.rows || this.#has(addsTo, action)) return true;
    else if (code !== MISSING && this.#has(erasesFrom, action)) return true;
    this.#revision.dismiss(action);
    return false;
  }

  /** The pending batches that could never be applied. A continuation gets its missing rows when the network reunites. */
  #groundless(): readonly SavedAction[] {
    const { pending, rows, isMoved } = this.#inserts;
    const { doc, stored, state } = this.#subject;
    const mayLack = (isMoved || state) && !this.#space.store.lineage?.isContinuation;
    if (!rows || (doc && !mayLack)) return [];
    const updates = doc ? updatesOf([...stored, ...pending.map(rowOf)]) : [];
    const future = docOf(updates.map(update => update.bytes()));
    const found = pending.filter(action => this.#has(addsTo, action, future));
    // Otherwise a passage that its author has rewritten would only be erased.
    return found.length > 0 && isMoved ? pending : found;
  }

  /** Also ends the updates of which a part is rejected. Their other parts would take room for ever. */
  #withdraw(actions: readonly SavedAction[]): void {
    const { pending, rejected } = this.#inserts;
    const broken = new Set([...actions, ...rejected.map(({ action }) => action)].map(idOf));
    for (const action of pending) if (broken.has(idOf(action))) this.#revision.withdraw(action);
    for (const row of new StoredDocument(this.#subject.stored).strays) {
      const id = updateIdOf(row);
      if (!broken.delete(id)) continue;
      insertUpdate(this.#space, this.#revision, row, NO_CHANGE, { id: abandonmentOf(id) });
    }
  }

  /** A full vault has refused the content of a batch. What the batch erases must still make room. */
  #sendErasure({ action, failure }: Rejection): void {
    const row = rowOf(action);
    const update = this.#updates.get(idOf(action)) as StoredUpdate;
    if (failure.code !== 'store-full' || makesRoom(row) || !this.#has(erasesFrom, action)) return;
    const erasedBytes = erasedBy(update);
    insertUpdate(this.#space, this.#revision, row, deletionsOf(update.bytes()), { erasedBytes });
  }

  #wholeRow(): DocumentRow {
    const { name, stored, state } = this.#subject;
    const { gained, lost, rejected } = this.#inserts;
    const keepsDeleted = [...stored, ...this.#own].some(row => row.keepsDeleted);
    const bytesOf = (rows: readonly DocumentRow[]): Uint8Array[] =>
      [...new Set(rows.map(updateIdOf))].flatMap(id => this.#updates.get(id)?.bytes() ?? []);
    const own = [...(state ? [state] : []), ...bytesOf(this.#own)];
    const doc = docOf(own, new Y.Doc({ gc: !keepsDeleted }));
    // The copy may have later changes than the author has seen, so it adds only what is needed.
    const unseen = new Set(gained.map(({ id }) => id));
    const seen = [...lost, ...stored.filter(({ id }) => !unseen.has(id))];
    if (!(state ?? rejected.some(isWhole)) || doc.store.pendingStructs) docOf(bytesOf(seen), doc);
    const fields = { document: name, waste: 0, ...(keepsDeleted && { keepsDeleted }) };
    const [row] = rowsOf(this.#space.environment, NO_CHANGE, fields) as [DocumentRow];
    return { ...row, bytes: Y.encodeStateAsUpdate(doc) };
  }

  #failure(rejected: readonly Rejection[], isGroundless: boolean): Failure {
    const { name, doc } = this.#subject;
    const { isMoved, lost } = this.#inserts;
    if (!doc) {
      const text = `the document ${name} is deleted, so the text that was typed in it is not saved`;
      return failureOf(new CollectionError('not-found', text));
    }
    const failures = rejected.map(({ failure }) => failure);
    const latest = failures.at(-1);
    const isUndone = (one: StoredUpdate): unknown =>
      attempt(() => addsTo(doc, one.bytes()) || erasesFrom(doc, one.bytes()));
    const isMissing =
      isGroundless ||
      failures.some(({ code }) => code === MISSING) ||
      (isMoved && updatesOf(lost).some(isUndone));
    const text = `the text builds on content that the document ${name} lacks, as after a restore`;
    return latest && !isMissing ? latest : failureOf(new OutboxError(MISSING, text));
  }
}

/** Queues an update of the document that this row belongs to. */
export function insertUpdate(
  { environment }: Space,
  revision: Revision,
  { document, keepsDeleted }: DocumentRow,
  update: Uint8Array,
  { id, erasedBytes }: { readonly id?: string; readonly erasedBytes?: number } = {},
): void {
  const fields = {
    document,
    waste: wasteOf(update, erasedBytes),
    ...(keepsDeleted && { keepsDeleted }),
  };
  for (const row of rowsOf(environment, update, fields, id)) revision.insert(row);
}

/** Of two rows with one key, the later one counts. */
function updatesOf(rows: readonly DocumentRow[]): readonly StoredUpdate[] {
  return new StoredDocument([...new Map(rows.map(row => [row.id, row])).values()]).updates;
}
