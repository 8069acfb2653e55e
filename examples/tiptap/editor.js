import { Editor, generateJSON, getSchema } from '@tiptap/core';
import Collaboration from '@tiptap/extension-collaboration';
import CollaborationCaret from '@tiptap/extension-collaboration-caret';
import StarterKit from '@tiptap/starter-kit';
import { prosemirrorJSONToYXmlFragment } from '@tiptap/y-tiptap';
import { TabringProvider } from 'tabring/yjs';
import * as Y from 'yjs';

export const basics = [StarterKit.configure({ undoRedo: false })];

function initial(doc) {
  const content = generateJSON('<h1>Minutes</h1><p></p>', basics);
  prosemirrorJSONToYXmlFragment(getSchema(basics), content, doc.getXmlFragment('default'));
}

export function showPage(pages, name, user, element) {
  const provider = new TabringProvider(pages, name, new Y.Doc(), { initial });
  let editor;
  let close = () => [editor, provider.doc].forEach(each => each?.destroy());
  provider.on('loaded', () => {
    const shared = Collaboration.configure({ document: provider.doc });
    const carets = CollaborationCaret.configure({ provider, user });
    editor = new Editor({ element, extensions: [...basics, shared, carets] });
  });
  provider.on('ended', reason => {
    close();
    if (reason === 'restored') close = showPage(pages, name, user, element);
    else element.textContent = reason === 'deleted' ? 'This page is deleted.' : 'Please reload.';
  });
  return () => close();
}
