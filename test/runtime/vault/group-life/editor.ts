// The editor of the shared note, and what it has seen.
import * as Y from 'yjs';
import {
  openDocuments,
  TabringProvider,
  type DocumentRow,
  type Documents,
} from '../../../../src/apps/yjs/index.ts';
import type { Tabring } from '../../../../src/index.ts';
import type { Outbox, RejectedAction } from '../../../../src/services/collections/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';

export const wordsIn = (text: string): number[] =>
  Array.from(text.matchAll(/<(\d+)>/g), ([, word]) => Number(word));

/** What any page has seen of the words. */
export class Words {
  /** When each word was first seen committed, while its document existed. */
  readonly committedMs = new Map<number, number>();
  readonly recovered = new Set<number>();
  /** The document of each word. */
  readonly documents = new Map<number, string>();
  /** The words that a person saw, or had saved before, when they deleted the document. */
  readonly discarded = new Set<number>();
  readonly counts = { endedDeleted: 0, endedRestored: 0, rejectedTexts: 0 };
  /** The period whose commits the restore has taken back. */
  undone: { readonly fromMs: number; readonly toMs: number } | undefined;
}

/** What an editor needs of its group. */
export type Scene = {
  readonly sim: Simulation;
  readonly words: Words;
  readonly uncaught: string[];
  say(...words: unknown[]): void;
};

/** A page's editor. It opens its document again after a restore, and the next one after a deletion. */
export class Editor {
  readonly notes: Documents;
  provider!: TabringProvider;
  number = 0;
  /** The provider has said that the ring has ended, and that it saves nothing more. */
  hasLeft = false;
  readonly #group: Scene;
  readonly #ring: Tabring;

  constructor(group: Scene, ring: Tabring, onError: (error: unknown) => void) {
    [this.#group, this.#ring] = [group, ring];
    this.notes = openDocuments(ring, 'notes', { onError });
    this.notes.collection.where({}).observe(rows => this.#onCommitted(rows), { optimistic: false });
    this.#open();
  }

  get name(): string {
    return `note ${this.number}`;
  }

  get text(): Y.Text {
    return this.provider.doc.getText();
  }

  /** The person keeps the text of a rejection, and then dismisses it, tries it again or leaves it. */
  onRejected(box: Outbox, action: RejectedAction): void {
    const [group, doc] = [this.#group, this.notes.recover(action)];
    const words = wordsIn(doc?.getText().toJSON() ?? '');
    group.say('recovers', doc?.guid, ...words);
    group.words.counts.rejectedTexts += 1;
    for (const word of words) group.words.recovered.add(word);
    const same = box.state.rejected.filter(
      one => doc && this.notes.recover(one)?.guid === doc.guid,
    );
    if (same.length > 1) group.uncaught.push(`${doc?.guid} has ${same.length} rejections`);
    const roll = this.#ring.environment.random();
    const mayRetry = action.error.code === 'depends-on-rejected' && roll < 0.8;
    const call = roll < 0.4 ? box.dismiss(action.id) : mayRetry ? box.retry(action.id) : null;
    call?.catch((error: unknown) => group.say('rejected text', String(error)));
  }

  #open(): void {
    const doc = new Y.Doc();
    // Yjs draws it from `crypto`, and a seed must repeat its run.
    doc.clientID = Math.floor(this.#ring.environment.random() * 2 ** 32);
    this.provider = new TabringProvider(this.notes, this.name, doc);
    this.provider.awareness.destroy(); // Its timer runs in real time, and would keep the process alive.
    this.provider.on('ended', reason => {
      this.hasLeft = reason === 'left';
      if (this.hasLeft) return;
      this.#group.say(this.name, 'has ended:', reason);
      this.#group.words.counts[reason === 'deleted' ? 'endedDeleted' : 'endedRestored'] += 1;
      if (reason === 'deleted') this.number += 1;
      this.#open();
    });
  }

  #onCommitted(rows: readonly DocumentRow[]): void {
    const { words, sim } = this.#group;
    const deleted = new Set(rows.flatMap(row => (row.isDeleted ? row.document : [])));
    for (const { bytes } of rows.filter(row => !deleted.has(row.document))) {
      for (const word of wordsIn(new TextDecoder().decode(bytes))) {
        if (!words.committedMs.has(word)) words.committedMs.set(word, sim.nowMs);
      }
    }
  }
}
