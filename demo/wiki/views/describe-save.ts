import { html, type TemplateResult } from 'lit';
import type { PendingAction, RejectedAction } from 'tabring/collections';
import type { Wiki } from '../collections.ts';
import { keepDraft, readDraft } from '../drafts.ts';
import { mergeWithPage, type QueuedDraft } from '../queued-save.ts';
import { addressOf } from '../routes.ts';
import type { Save } from '../save.ts';

/** A save for `<ring-outbox>`. A rejected one can be opened in the editor. */
export function describeSave(
  wiki: Wiki,
  action: PendingAction | RejectedAction,
): TemplateResult | string {
  if (action.name !== 'wiki.save') return action.name;
  const draft = action.args as Save & QueuedDraft;
  const label = `Your edit of “${draft.title}”`;
  if (!('error' in action)) return label;
  return html`${label}
    <button type="button" @click=${() => void reopen(wiki, draft)}>Open in the editor</button>`;
}

async function reopen(wiki: Wiki, draft: Save & QueuedDraft): Promise<void> {
  const { title, text, base, from } = draft;
  if (readDraft(title) && !confirm(`Replace your unsaved text of “${title}”?`)) return;
  const unsaved = await wiki.ring
    .transaction(tx => mergeWithPage(wiki, tx, draft))
    .then(({ page, merged }) => ({ text: merged.text, base: page?.revision ?? 0 }))
    .catch(() => ({ text, base, from })); // Without the ring, the editor gets the text as it was written.
  keepDraft(title, { ...unsaved, rejectedSave: draft.save });
  location.hash = addressOf('page', title);
  await new Promise(requestAnimationFrame); // An editor that stayed open would keep its own text.
  location.hash = addressOf('edit', title);
}
