import { EditorView } from '@codemirror/view';
import { yCollab } from 'y-codemirror.next';
import * as Y from 'yjs';
import { openDocuments, TabringProvider, type Documents } from '../../../../src/apps/yjs/index.ts';
import { Tabring } from '../../../../src/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';

/* A note in CodeMirror, in a network with a vault. `?name=` is the user's name. The test replaces the server. */

function showNote(
  notes: Documents,
  name: string,
  userName: string | null,
  parent: Element,
): () => void {
  const doc = new Y.Doc();
  const provider = new TabringProvider(notes, name, doc);
  provider.awareness.setLocalStateField('user', { name: userName });
  const view = new EditorView({ parent, extensions: yCollab(doc.getText(), provider.awareness) });
  let close = () => [view, doc].forEach(each => each.destroy());
  provider.on('ended', reason => {
    close();
    if (reason === 'restored') close = showNote(notes, name, userName, parent);
  });
  return () => close();
}

/** The text of the editor, with each remote cursor as `[name]`. */
function editorText(): string {
  const line = document.querySelector('.cm-line')?.cloneNode(true) as Element | undefined;
  for (const caret of line?.querySelectorAll('.cm-ySelectionCaret') ?? []) {
    caret.replaceWith(`[${caret.querySelector('.cm-ySelectionInfo')?.textContent}]`);
  }
  return line?.textContent ?? '';
}

declare global {
  interface Window {
    editorText?: typeof editorText;
    addGuarded?: () => Promise<string>;
    free?: (id: string) => Promise<void>;
    stallSaving?: () => void;
    resumeSaving?: () => void;
    logOut?: () => Promise<unknown>;
  }
}

window.editorText = editorText;
const network = { network: 'notes', secret: 'the secret of these notes' };
window.logOut = () => Tabring.forget(network).catch((error: { code: string }) => error.code);
const ring = await Tabring.join({
  ...network,
  signaling: 'https://signaling.invalid/',
  vault: true,
});
// No vault takes a guarded file.
const guardedFiles = () => openFiles(ring, { authorize: () => true });
window.addGuarded = async () => (await (await guardedFiles()).add('a secret')).id;
window.free = async id => (await guardedFiles()).free([id]);
const name = new URLSearchParams(location.search).get('name');
const notes = openDocuments(ring, 'notes');
window.stallSaving = () => {
  const insert = notes.collection.insert.bind(notes.collection);
  const resumed = new Promise<void>(resolve => (window.resumeSaving = resolve));
  notes.collection.insert = row => resumed.then(() => insert(row));
};
showNote(notes, 'agenda', name, document.body);
