// Every edit that a person has begun, and what the outbox has said about it.
import type { PendingAction } from '../../../../src/services/collections/index.ts';
import type { Book, Photo } from './book.ts';
import { codeOf, type Group, type Tab } from './group.ts';

export type EditKind =
  | 'insert'
  | 'delete'
  | 'text'
  | 'photo'
  | 'payIn'
  | 'settle'
  | 'type'
  | 'erase'
  | 'deleteNote';

export type Edit = {
  readonly number: number;
  readonly tab: Tab;
  readonly kind: EditKind;
  readonly atMs: number;
  /** The row, the debt, or the number of the word that is erased. */
  readonly id?: string | number;
  readonly cents?: number;
  text?: string;
  photo?: Photo;
  /** An edit is `begun`, then `saved` or `refused`, and then `done` or `rejected`. `unsure` allows either outcome. */
  state: 'begun' | 'saved' | 'refused' | 'done' | 'rejected' | 'unsure';
  /** The code of its refusal or rejection. */
  why?: string;
  savedMs?: number;
  doneMs?: number;
};

/** Within this time, the other tabs of a browser hear of a saved edit. */
const ANNOUNCED_MS = 100;

export class Ledger {
  readonly edits: Edit[] = [];
  rejectedCount = 0;
  readonly #group: Group;
  readonly #progressMs = new Map<string, number>();
  readonly #rejections = new Set<string>();
  /** The first pending action at each page's last look. */
  readonly #firstIds = new WeakMap<Book, string | undefined>();

  constructor(group: Group) {
    this.#group = group;
  }

  get done(): Edit[] {
    return this.edits.filter(({ state }) => state === 'done');
  }

  /** The edits that may have taken effect. */
  get possible(): Edit[] {
    return this.edits.filter(({ state }) => state !== 'rejected' && state !== 'refused');
  }

  /** When the outbox of the tab's browser has last decided an edit. */
  progressMs({ browser }: Tab): number {
    return this.#progressMs.get(browser) ?? 0;
  }

  /** Resolves when the edit is saved or refused. */
  async save(
    tab: Tab,
    fields: Pick<Edit, 'kind' | 'id' | 'cents'>,
    call: (edit: Edit) => Promise<unknown>,
  ): Promise<Edit> {
    const group = this.#group;
    const edit: Edit = {
      number: this.edits.length,
      tab,
      state: 'begun',
      atMs: group.sim.nowMs,
      ...fields,
    };
    this.edits.push(edit);
    try {
      await call(edit);
      if (edit.state === 'begun') edit.state = 'saved';
      edit.savedMs = group.sim.nowMs;
    } catch (error) {
      Object.assign(edit, { state: 'refused', why: codeOf(error) });
    }
    group.say(tab.name, edit.number, edit.kind, edit.id ?? '', edit.state, edit.why ?? '');
    return edit;
  }

  /** Takes the outcomes of a browser's edits from the outbox of one of its tabs, and dismisses the rejections. */
  readOutbox(tab: Tab): void {
    const [{ box, editor }, { nowMs }] = [tab.page!, this.#group.sim];
    const { pending, rejected, status } = box.state;
    // After a restore, the outbox also works on edits whose outcome the ledger no longer follows.
    const firstId = this.#firstIds.get(tab.page!);
    if (firstId && !pending.some(({ id }) => id === firstId)) {
      this.#progressMs.set(tab.browser, nowMs);
    }
    this.#firstIds.set(tab.page!, pending[0]?.id);
    const open = this.edits.filter(
      ({ tab: { browser }, state }) =>
        browser === tab.browser && (state === 'saved' || state === 'begun'),
    );
    for (const action of rejected.filter(({ id }) => !this.#rejections.has(id))) {
      this.#rejections.add(action.id);
      this.rejectedCount += 1;
      this.#progressMs.set(tab.browser, nowMs);
      const why = codeOf(action.error);
      this.#group.say(tab.name, 'sees rejected', action.name, why, action.error.message);
      if (isText(action)) {
        // Typed words have an audit of their own. A full vault must take what erases.
        const doubted =
          why === 'store-full'
            ? []
            : open.filter(({ kind }) => kind === 'erase' || kind === 'deleteNote');
        for (const edit of doubted) edit.state = 'unsure';
        editor.onRejected(box, action);
        continue;
      }
      const state = why === 'outcome-unknown' ? 'unsure' : 'rejected';
      for (const edit of open.filter(one => isOf(action, one))) Object.assign(edit, { state, why });
      box.dismiss(action.id).catch((error: unknown) => this.#group.say('dismiss', codeOf(error)));
    }
    if (status !== 'online') return;
    // A stopped page does not list what another tab has saved since, although that edit may be pending.
    const heardMs = Math.min(nowMs, tab.stopMs);
    for (const edit of open) {
      const isKnown = edit.state === 'saved' && edit.savedMs! + ANNOUNCED_MS < heardMs;
      if (!isKnown || pending.some(action => isOf(action, edit))) continue;
      Object.assign(edit, { state: 'done', doneMs: nowMs });
      this.#progressMs.set(tab.browser, nowMs);
    }
  }
}

export function ofKind(edits: readonly Edit[], kind: EditKind, id?: Edit['id']): Edit[] {
  return edits.filter(edit => edit.kind === kind && (id === undefined || edit.id === id));
}

function isText({ name }: PendingAction): boolean {
  return name.startsWith('notes');
}

function isOf(action: PendingAction, { kind, id, number }: Edit): boolean {
  if (isText(action)) return ['type', 'erase', 'deleteNote'].includes(kind);
  const args = action.args as { edit?: number; id?: string };
  return args.edit === undefined
    ? action.name.endsWith(kind) && args.id === id
    : args.edit === number;
}
