import { createElement } from 'react';
import type { Tabring } from 'tabring';
import type { PendingAction } from 'tabring/collections';
// oxlint-disable-next-line import/no-unassigned-import -- It defines the element.
import 'tabring/collections/elements';

const VERBS: Readonly<Record<string, string>> = {
  'board.addCard': 'Add',
  'board.renameCard': 'Change a title to',
  'board.moveCard': 'Move',
  'board.deleteCard': 'Delete',
  'board.addComment': 'Comment on',
  'board.deleteComment': 'Remove a comment on',
  'board.setPicture': 'Attach a picture to',
};

function describe({ name, args }: PendingAction): string {
  const verb = VERBS[name];
  if (verb === undefined) return name === 'undo.apply' ? 'Undo or redo' : name;
  const { title, text } = args as { title: string; text?: string };
  return `${verb} “${title}”${text === undefined ? '' : `: ${text}`}`;
}

/** The changes that wait for the other tabs, and those that were rejected. */
export function OutboxView({ ring }: { ring: Tabring }) {
  return createElement('ring-outbox', { ring, describe });
}
