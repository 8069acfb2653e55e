import { generateText } from '@tiptap/core';
import { yXmlFragmentToProsemirrorJSON } from '@tiptap/y-tiptap';
import { Tabring } from 'tabring';
import { outbox } from 'tabring/collections';
import { openDocuments } from 'tabring/yjs';
import { basics, showPage } from './editor.js';

const query = new URLSearchParams(location.search);
const name = query.get('page') ?? 'minutes';
const ring = await Tabring.join({
  network: 'minutes',
  secret: 'choose a secret of your own',
  signaling: '/signaling',
  vault: true,
});
const pages = openDocuments(ring, 'pages');

const user = { name: query.get('name') ?? 'Guest', color: '#1a5fb4' };
showPage(pages, name, user, document.querySelector('main'));
document.querySelector('#delete').onclick = () => pages.delete(name);

/** Shows a rejected document as its author had it, so that they can copy from it. */
function unsaved(action) {
  const doc = pages.recover(action);
  if (!doc) return [];
  const [text, button] = ['pre', 'button'].map(tag => document.createElement(tag));
  const content = yXmlFragmentToProsemirrorJSON(doc.getXmlFragment('default'));
  text.textContent = generateText(content, basics);
  button.textContent = 'Dismiss';
  button.onclick = () => outbox(ring).dismiss(action.id);
  return [text, button];
}

let shown;
outbox(ring).observe(({ rejected }) => {
  if (rejected === shown) return;
  shown = rejected;
  document.querySelector('aside').replaceChildren(...rejected.flatMap(unsaved));
});
