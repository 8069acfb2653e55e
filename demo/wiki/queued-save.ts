import { actions, outbox, type StoreTransaction } from 'tabring/collections';
import { checkText, isSharedEdit, revisionId, type Wiki } from './collections.ts';
import { mergeTexts } from './merge.ts';
import { newSaveName, savePage, writePage, type Draft, type Outcome, type Save } from './save.ts';
import { idOf } from './titles.ts';

/** The wiki goes on after this time even if the local copy lacks the newest revision. */
const COPY_WAIT_MS = 2_000;

/** Another tab's crash interrupts the contact for some seconds. */
const CONTACT_WAIT_MS = 8_000;

const AWAY_CODES = new Set<unknown>(['no-majority', 'outcome-unknown', 'timeout', 'unreachable']);

/** `from`: the text that the draft was made from, if that was not committed: its revision number may still change. */
export type QueuedDraft = Draft & { readonly from?: string | undefined };

/** Defines the action that saves a page. Call it at the start, so that saves of earlier visits are sent. */
export function saveActions(wiki: Wiki) {
  const known = defined.get(wiki) ?? define(wiki);
  defined.set(wiki, known);
  return known;
}

const defined = new WeakMap<Wiki, ReturnType<typeof define>>();

function define(wiki: Wiki) {
  return actions(wiki.ring, 'wiki', {
    async save(tx, draft: Save & QueuedDraft) {
      const { page, merged } = await mergeWithPage(wiki, tx, draft);
      if (!merged.isClean) throw new Error(`${page?.author} has changed the same place meanwhile.`);
      await writePage(wiki, tx, { ...draft, text: merged.text, base: page?.revision ?? 0 });
    },
  });
}

/** Merges a draft with the page as it is now. Where both have changed the same place, the text has both versions. */
export async function mergeWithPage(
  wiki: Wiki,
  tx: StoreTransaction,
  { title, text, base, from }: QueuedDraft,
) {
  const page = await wiki.pages.in(tx).get(idOf(title));
  const isUnchanged = from === undefined ? page?.revision === base : page?.text === from;
  if (!page || isUnchanged) return { page, merged: { isClean: true, text } };
  const common = from ?? (await wiki.revisions.in(tx).get(revisionId(title, base)))?.text ?? '';
  return { page, merged: mergeTexts(common, page.text, text) };
}

/** Saves at once where that is possible, so that the editor can show a conflict. Otherwise the save waits in the outbox. */
export async function saveOrQueue(
  wiki: Wiki,
  draft: QueuedDraft,
): Promise<Outcome | { readonly type: 'queued' }> {
  if (draft.from === undefined && (await isReachable(wiki))) {
    try {
      const outcome = await savePage(wiki, draft);
      await refreshCopy(wiki);
      return outcome;
    } catch (error) {
      // If the save was committed after all, the action finds the same text and writes nothing.
      if (!(error instanceof Error && 'code' in error && AWAY_CODES.has(error.code))) throw error;
    }
  }
  checkText(draft.text);
  await saveActions(wiki).save({ ...draft, save: newSaveName() }).saved;
  return { type: 'queued' };
}

/** Takes a rejected save off the outbox's list. Call it once a later save has its text. */
export async function dismissSave({ ring }: Wiki, save: string): Promise<void> {
  const rejected = outbox(ring).state.rejected.find(
    ({ name, args }) => name === 'wiki.save' && (args as Save).save === save,
  );
  if (rejected) await outbox(ring).dismiss(rejected.id);
}

/** Online, waits until the local copy has what this tab has written or heard of. */
export async function refreshCopy({ ring }: Wiki): Promise<void> {
  const { status, pending } = outbox(ring).state;
  if (status !== 'online' || !pending.every(isSharedEdit)) return;
  const signal = AbortSignal.timeout(COPY_WAIT_MS);
  await outbox(ring)
    .flush({ signal })
    .catch(() => {}); // Views follow the copy by themselves.
}

/** Whether a save can be committed now. Waits while the tab is connecting, or has only just lost contact. */
async function isReachable({ ring }: Wiki): Promise<boolean> {
  const startMs = Date.now();
  for (;;) {
    const { status, pending, lastContactMs } = outbox(ring).state;
    if (status === 'online') return pending.every(isSharedEdit);
    const sinceMs = status === 'connecting' ? startMs : (lastContactMs ?? 0);
    if (Math.abs(Date.now() - sinceMs) > CONTACT_WAIT_MS) return false;
    await new Promise<void>(resolve => ring.after(100, resolve));
  }
}
