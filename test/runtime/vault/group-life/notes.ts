/*
 * The group's shared note, through deletions, restores and a full vault. Each word is the number of its edit.
 *
 * Each saved word is in the text, was erased by someone who saw it, was committed before a restore or its document's
 * deletion, or can be recovered from a rejection.
 */
import * as Y from 'yjs';
import { TabringProvider } from '../../../../src/apps/yjs/index.ts';
import type { Random } from '../../../../src/simulation/index.ts';
import type { Book } from './book.ts';
import { wordsIn, type Words } from './editor.ts';
import { codeOf, type Group, type Tab } from './group.ts';
import { ofKind, type Edit, type Ledger } from './ledger.ts';

/** The provider saves typed text within this time. */
const BATCH_MS = 600;

export type NoteParts = {
  readonly ledger: Ledger;
  readonly random: Random;
  readonly tab: Tab;
  readonly page: Book;
  readonly words: Words;
  readonly deletesNotes: boolean;
};

type AuditParts = Pick<NoteParts, 'ledger' | 'page'> & {
  readonly group: Group;
  onFault(text: string): void;
};

export function editNote({
  ledger,
  random,
  tab,
  page,
  words,
  deletesNotes,
}: NoteParts): Promise<Edit> {
  const { editor, ring } = page;
  const { text, name } = editor;
  const found = [...text.toJSON().matchAll(/<(\d+)>/g)];
  const word = found[0] && random.pick(found);
  // If the ring ends first, the edit may or may not be saved, as after a crash.
  const saved = (): Promise<void> =>
    new Promise(resolve => ring.environment.after(BATCH_MS, () => editor.hasLeft || resolve()));
  if (deletesNotes && random.next() < 0.05) {
    // The editor may not have loaded yet. Its browser's earlier words are ahead in the outbox all the same.
    const own = ofKind(ledger.edits, 'type').filter(
      edit => edit.tab.browser === tab.browser && words.documents.get(edit.number) === name,
    );
    const earlier = own.flatMap(({ number, savedMs }) => (savedMs ? number : []));
    for (const one of [...wordsIn(text.toJSON()), ...earlier]) words.discarded.add(one);
    return ledger.save(tab, { kind: 'deleteNote', id: name }, () => editor.notes.delete(name));
  }
  if (word && random.next() < found.length / 16) {
    return ledger.save(tab, { kind: 'erase', id: Number(word[1]) }, () => {
      text.delete(word.index, word[0].length);
      return saved();
    });
  }
  return ledger.save(tab, { kind: 'type' }, ({ number }) => {
    words.documents.set(number, name);
    text.insert(word?.index ?? 0, `<${number}>`);
    return saved();
  });
}

export async function auditNotes({
  group: { words },
  page,
  ledger,
  onFault,
}: AuditParts): Promise<void> {
  const [{ edits, done, possible }, { undone }] = [ledger, words];
  const texts = new Map<string, number[] | null>();
  for (const name of new Set(words.documents.values())) {
    const provider = new TabringProvider(page.editor.notes, name, new Y.Doc());
    provider.on('ended', () => {});
    const outcome = await provider.ready().then(() => 'ok', codeOf);
    texts.set(name, outcome === 'not-found' ? null : wordsIn(provider.doc.getText().toJSON()));
    provider.doc.destroy();
  }
  const textOf = (word: Edit['id']) => texts.get(words.documents.get(word as number)!);
  // A stranger never returns to send the rest of its outbox.
  const saved = ofKind(edits, 'type').filter(edit =>
    edit.tab.isStranger ? edit.doneMs : edit.savedMs,
  );
  for (const { number, atMs } of saved) {
    const [text, committedMs] = [textOf(number), words.committedMs.get(number)];
    const count = text?.filter(word => word === number).length ?? 0;
    const isAccounted =
      ofKind(possible, 'erase', number).length > 0 ||
      words.recovered.has(number) ||
      (text === null && (committedMs !== undefined || words.discarded.has(number))) ||
      // A restore brings a deleted document back, but without the words that came after the backup.
      (undone &&
        words.discarded.has(number) &&
        (committedMs ?? Infinity) > undone.fromMs &&
        atMs < undone.toMs) ||
      (undone && committedMs! > undone.fromMs && committedMs! <= undone.toMs);
    if (count > 1 || (count === 0 && !isAccounted)) {
      onFault(`the word ${number} stands ${count} times`);
    }
  }
  for (const { id } of ofKind(done, 'erase')) {
    const isBack = textOf(id)?.includes(id as number);
    // The retry of a rejection brings back its words, also those that another tab has shown and erased meanwhile.
    if (isBack && !words.recovered.has(id as number)) onFault(`the erased word ${id} is back`);
  }
  for (const { id } of ofKind(done, 'deleteNote')) {
    if (texts.get(id as string)) onFault(`the deleted ${id} is back`);
  }
}
