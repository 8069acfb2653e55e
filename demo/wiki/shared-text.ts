import * as Y from 'yjs';
import type { Group } from 'tabring';
import { revisionId, type SharedRow, type Wiki } from './collections.ts';
import type { Unsaved } from './drafts.ts';
import { mergeTexts } from './merge.ts';
import { changeBetween } from './text-change.ts';
import { idOf } from './titles.ts';

/** What is typed within this time goes to the others as one message. */
const SEND_MS = 100;
const STORE_MS = 2_000;

export interface SharedTextPorts {
  /** Others have changed the text, or somebody has saved it. */
  onChange(text: string, base: number): void;
  /** The text is not shared any more, though what it was stays with each writer. */
  onEnd(): void;
}

/**
 * A text that several people write at once. It is a Yjs document, which merges changes character by character. The
 * changes travel by a group of the ring; the whole is stored every two seconds, for those who come later and for
 * messages that were lost.
 */
export class SharedText {
  readonly #wiki: Wiki;
  readonly #ports: SharedTextPorts;
  readonly #row: SharedRow;
  readonly #group: Group;
  readonly #doc = new Y.Doc();
  readonly #stops: (() => void)[] = [];
  #unsent: Uint8Array[] = [];
  #sendTimer: ReturnType<typeof setTimeout> | undefined;
  #isStored = true;

  private constructor(wiki: Wiki, row: SharedRow, ports: SharedTextPorts) {
    this.#wiki = wiki;
    this.#ports = ports;
    this.#row = row;
    this.#group = wiki.ring.group(`wiki/${row.session}`);
    Y.applyUpdate(this.#doc, row.state, this);
  }

  /** Joins those who write this page together, or begins with it. Adds what was written alone until now. */
  static async open(
    wiki: Wiki,
    { title, text, base }: Unsaved & { readonly title: string },
    ports: SharedTextPorts,
  ): Promise<SharedText> {
    const before = (await wiki.revisions.get(revisionId(title, base)))?.text ?? '';
    const fresh = firstState(idOf(title), before, base);
    // Of two who begin at the same moment one is first, and the other one joins.
    const row = await wiki.ring.transaction(async tx => {
      const rows = wiki.shared.in(tx);
      const known = await rows.get(fresh.id);
      return known && known.base >= base ? known : rows.put(fresh);
    });
    const shared = new SharedText(wiki, row, ports);
    shared.#start();
    shared.write(mergeTexts(before, shared.text, text).text);
    return shared;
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
    this.#doc.transact(() => {
      if (removedCount > 0) shared.delete(at, removedCount);
      if (inserted !== '') shared.insert(at, inserted);
      if (base !== this.base) this.#doc.getMap('page').set('base', base);
    });
  }

  /** Stores the last state, and leaves the others to it. */
  async close(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop();
    this.#send();
    await this.#store();
    await this.#group.leave();
    this.#doc.destroy();
  }

  #start(): void {
    this.#doc.on('update', (update: Uint8Array, origin: unknown) => {
      if (origin === this) return this.#ports.onChange(this.text, this.base);
      this.#isStored = false;
      this.#unsent.push(update);
      this.#sendTimer ??= setTimeout(() => this.#send(), SEND_MS);
    });
    const timer = setInterval(() => void this.#store().catch(() => {}), STORE_MS); // The next one has it all.
    this.#stops.push(
      () => clearInterval(timer),
      this.#group.on('message', ({ payload }) => this.#take(payload)),
      this.#wiki.shared
        .where({ id: this.#row.id })
        .observe(([row]) => this.#takeRow(row), { onError: () => {} }), // It is read again by itself.
    );
  }

  #take(state: unknown): void {
    if (state instanceof Uint8Array) Y.applyUpdate(this.#doc, state, this);
  }

  #takeRow(row: SharedRow | undefined): void {
    if (row?.session === this.#row.session) this.#take(row.state);
    else this.#ports.onEnd();
  }

  #send(): void {
    clearTimeout(this.#sendTimer);
    this.#sendTimer = undefined;
    if (this.#unsent.length === 0) return;
    const update = Y.mergeUpdates(this.#unsent);
    this.#unsent = [];
    // Whoever does not get it, or if it is too large for a message, has it from what is stored.
    this.#group.publish(update).catch(() => {});
  }

  /** Merging is the same however often it is done, so the transaction may run again. */
  async #store(): Promise<void> {
    if (this.#isStored) return;
    this.#isStored = true;
    try {
      await this.#wiki.ring.transaction(async tx => {
        const rows = this.#wiki.shared.in(tx);
        const row = await rows.get(this.#row.id);
        if (row?.session !== this.#row.session) return;
        this.#take(row.state);
        await rows.put({ ...row, base: this.base, state: Y.encodeStateAsUpdate(this.#doc) });
      });
    } catch (error) {
      this.#isStored = false;
      throw error;
    }
  }
}

function firstState(id: string, text: string, base: number): SharedRow {
  const doc = new Y.Doc();
  doc.getText().insert(0, text);
  doc.getMap('page').set('base', base);
  const session = crypto.getRandomValues(new Uint32Array(3)).join('-');
  return { id, session, base, state: Y.encodeStateAsUpdate(doc) };
}
