import { openDocuments, TabringProvider } from 'tabring/yjs';
import * as Y from 'yjs';
import { revisionId, SHARED_EDITS, type SharedRow, type Wiki } from './collections.ts';
import { mergeTexts } from './merge.ts';
import { changeBetween } from './text-change.ts';
import { idOf } from './titles.ts';

const OPEN_MS = 15_000;

/**
 * A map in the document, with an entry for each "Cancel". A writer who is still there deletes the entries, and so keeps
 * the text. If one is left, the last writer has cancelled, and the next one begins a new session.
 */
const CANCELS = 'cancels';

export interface SharedTextPorts {
  /** The editor's text now. Its user can type while the shared text opens. */
  ownText(): string;
  /** Others have changed the text, or somebody has saved it. */
  onChange(text: string, base: number): void;
  /** The text is not shared any more, though what it was stays with each writer. */
  onEnd(): void;
}

/** The edits of all shared texts. Each session is a document. */
export const openEdits = ({ ring }: Wiki) => openDocuments(ring, SHARED_EDITS);

/**
 * A text that several people write at once. It is a Yjs document, which merges changes character by character. The row
 * of its page names the session and has its first state, and `tabring/yjs` stores the edits.
 */
export class SharedText {
  readonly #wiki: Wiki;
  readonly #row: SharedRow;
  readonly #doc = new Y.Doc();
  readonly #provider: TabringProvider;
  #stopObserving = (): void => {};

  private constructor(wiki: Wiki, row: SharedRow) {
    this.#wiki = wiki;
    this.#row = row;
    Y.applyUpdate(this.#doc, row.state);
    this.#provider = new TabringProvider(openEdits(wiki), row.session, this.#doc);
  }

  /** Joins those who write this page together, or begins with it. Adds what was written alone until now. */
  static async open(
    wiki: Wiki,
    { title, base }: { readonly title: string; readonly base: number },
    ports: SharedTextPorts,
  ): Promise<SharedText> {
    const before = (await wiki.revisions.get(revisionId(title, base)))?.text ?? '';
    const fresh = firstState(idOf(title), before, base);

    let shared = await SharedText.#join(wiki, fresh, known => known.base < base);
    if (shared.#doc.getMap(CANCELS).size > 0) {
      const cancelled = shared.session;
      await shared.close();
      shared = await SharedText.#join(wiki, fresh, known => known.session === cancelled);
    }

    shared.#start(ports);
    shared.write(mergeTexts(before, shared.text, ports.ownText()).text);
    return shared;
  }

  /** Opens the page's session. `fresh` takes its place if there is none, or if it is over. */
  static async #join(
    wiki: Wiki,
    fresh: SharedRow,
    isOver: (known: SharedRow) => boolean,
  ): Promise<SharedText> {
    // Of two who begin at the same moment one is first, and the other one joins.
    const { row, known } = await wiki.ring.transaction(async tx => {
      const rows = wiki.shared.in(tx);
      const known = await rows.get(fresh.id);
      return { known, row: known && !isOver(known) ? known : await rows.put(fresh) };
    });
    if (known && known.session !== row.session) await openEdits(wiki).delete(known.session);

    const shared = new SharedText(wiki, row);
    try {
      await shared.#provider.ready({ timeoutMs: OPEN_MS });
    } catch (error) {
      await shared.close();
      throw error;
    }
    return shared;
  }

  get session(): string {
    return this.#row.session;
  }

  get text(): string {
    return this.#doc.getText().toJSON();
  }

  /** The revision that the text was made from. */
  get base(): number {
    return Number(this.#doc.getMap('page').get('base'));
  }

  /** Takes over what the text is now, and the revision as which it was saved. */
  write(text: string, base = this.base): void {
    const shared = this.#doc.getText();
    const { at, removedCount, inserted } = changeBetween(this.text, text);
    const isSaved = base !== this.base;
    this.#doc.transact(() => {
      if (removedCount > 0) shared.delete(at, removedCount);
      if (inserted !== '') shared.insert(at, inserted);
      if (isSaved) this.#doc.getMap('page').set('base', base);
    });
    if (!isSaved) return;
    this.#storeBase(base).catch((error: unknown) =>
      console.warn('The next writer will start a new shared text from this revision.', error),
    );
  }

  /** Saves the last edits, and leaves the others to it. */
  async close(): Promise<void> {
    this.#stopObserving();
    await this.#provider.destroy();
    this.#doc.destroy();
  }

  #start(ports: SharedTextPorts): void {
    this.#doc.on('update', (_update, _origin, _doc, { local }) => {
      if (local) return;
      this.#doc.getMap(CANCELS).clear();
      ports.onChange(this.text, this.base);
    });
    this.#stopObserving = this.#wiki.shared.where({ id: this.#row.id }).observe(
      ([row]) => {
        if (row?.session !== this.#row.session) ports.onEnd();
      },
      { onError: () => {} }, // It is read again by itself.
    );
  }

  /** Lets writers who start from this revision join the session. */
  #storeBase(base: number): Promise<void> {
    return this.#wiki.ring.transaction(async tx => {
      const rows = this.#wiki.shared.in(tx);
      const row = await rows.get(this.#row.id);
      if (row?.session === this.#row.session && row.base < base) await rows.put({ ...row, base });
    });
  }
}

/** Gives up the text of a session that this editor has left, unless others still write in it. It works offline. */
export async function cancelSession(wiki: Wiki, session: string): Promise<void> {
  const doc = new Y.Doc();
  const provider = new TabringProvider(openEdits(wiki), session, doc);
  provider.on('ended', () => {}); // A session that is replaced has no text to give up.
  try {
    await provider.whenLoaded();
    doc.getMap(CANCELS).set(String(doc.clientID), true);
  } catch (error) {
    const isReplaced = error instanceof Error && 'code' in error && error.code === 'not-found';
    if (!isReplaced) throw error;
  } finally {
    await provider.destroy();
    doc.destroy();
  }
}

function firstState(id: string, text: string, base: number): SharedRow {
  const doc = new Y.Doc();
  doc.getText().insert(0, text);
  doc.getMap('page').set('base', base);
  const session = crypto.getRandomValues(new Uint32Array(3)).join('-');
  return { id, session, base, state: Y.encodeStateAsUpdate(doc) };
}
