import { EditorView, placeholder } from '@codemirror/view';
import { useCallback } from 'react';
import { TabringProvider } from 'tabring/yjs';
import { yCollab } from 'y-codemirror.next';
import * as Y from 'yjs';

const label = EditorView.contentAttributes.of({ 'aria-label': 'Note' });
const look = [label, EditorView.lineWrapping, placeholder('Everybody can write here.')];

export default function Note({ db }) {
  function mount(parent) {
    const provider = new TabringProvider(db.notes, 'note', new Y.Doc());
    const text = provider.doc.getText();
    const extensions = [look, yCollab(text)];
    const view = new EditorView({ parent, doc: text.toString(), extensions });
    let close = () => [view, provider.doc].forEach(each => each.destroy());
    provider.on('ended', reason => {
      close();
      if (reason === 'restored') close = mount(parent);
    });
    return () => close();
  }
  return <div ref={useCallback(mount, [db])} />;
}
