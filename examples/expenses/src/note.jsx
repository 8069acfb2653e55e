import { EditorView, placeholder } from '@codemirror/view';
import { useCallback } from 'react';
import { TabringProvider } from 'tabring/yjs';
import { yCollab } from 'y-codemirror.next';
import * as Y from 'yjs';

const label = EditorView.contentAttributes.of({ 'aria-label': 'Note' });
const look = [label, EditorView.lineWrapping, placeholder('Everybody can write here.')];

export default function Note({ db }) {
  function mount(parent) {
    const { doc } = new TabringProvider(db.notes, 'note', new Y.Doc());
    const text = doc.getText();
    const extensions = [look, yCollab(text)];
    const view = new EditorView({ parent, doc: text.toString(), extensions });
    return () => [view, doc].forEach(each => each.destroy());
  }
  return <div ref={useCallback(mount, [db])} />;
}
