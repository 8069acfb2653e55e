/*
 * Work that only this browser has, and that is not in the outbox: the last keys of a shared text, or the only copy of a
 * file. A logout would destroy it, so it asks here first.
 *
 * A page has a shared Web Lock while it holds such work. So a logout in any tab can wait for it without a message, and a
 * suspended tab counts too. Work that outlasts its page also has a note in local storage:
 *
 *   PREFIX FOLDER/SCOPE/OWNER/NAME
 */

import { pageLocks, waitForLock } from '../page-locks.ts';
import { runningClock } from '../running-clock.ts';
import { tryStorage } from '../web-storage.ts';

/** A registered symbol, because a layer may come from another bundle than its ring. */
const REGISTRY = Symbol.for('tabring/held-edits');
const REVIEWS = Symbol.for('tabring/note-reviews');

/** A running tab saves a batch of text within five seconds. */
const PATIENCE_MS = 6_000;

/** What a note stands for. */
export type HeldKind = 'text' | 'files';

/** Stored: 0.9.0 has left its text in the same folder. */
const FOLDERS = { text: 'yjs', files: 'sole' } as const;

/** A ring or a client. Those with the same prefix share one outbox. A client has a `device`. */
export type EditOwner = { readonly storagePrefix?: string | null; readonly device?: string };

/** Resolves when the outbox has the edits, and rejects if it cannot take them. */
type Save = () => Promise<void>;

interface Hold {
  readonly owner: EditOwner;
  readonly save: Save | undefined;
  /** All holds of one prefix share a lock. So it has no gap when a failed batch is followed by the next. */
  readonly unlock: () => void;
}

function registry(): Set<Hold> {
  const scope = globalThis as { [REGISTRY]?: Set<Hold> };
  return (scope[REGISTRY] ??= new Set());
}

function holdsOf(owner: EditOwner): Hold[] {
  const isSame = (other: EditOwner): boolean =>
    other === owner || (!!owner.storagePrefix && other.storagePrefix === owner.storagePrefix);

  return [...registry()].filter(hold => isSame(hold.owner));
}

/** Announces work that is not in the outbox. `save` puts it there, if that is possible. Returns a function that ends this. */
export function holdEdits(owner: EditOwner, save?: Save): () => void {
  const hold = { owner, save, unlock: holdsOf(owner)[0]?.unlock ?? lock(owner) };
  registry().add(hold);

  return () => {
    registry().delete(hold);
    if (!holdsOf(owner).some(({ unlock }) => unlock === hold.unlock)) hold.unlock();
  };
}

/** Saves the edits that this page holds for the outbox of `owner`. */
export async function saveHeldEdits(owner: EditOwner): Promise<void> {
  await Promise.all(holdsOf(owner).flatMap(({ save }) => save?.() ?? []));
}

function reviews(): Map<() => Promise<void>, EditOwner> {
  const scope = globalThis as { [REVIEWS]?: Map<() => Promise<void>, EditOwner> };
  return (scope[REVIEWS] ??= new Map());
}

/** Lets a layer bring its notes up to date before a logout in this page reads them. Returns a function that ends this. */
export function beforeLogout(owner: EditOwner, review: () => Promise<void>): () => void {
  reviews().set(review, owner);
  return () => void reviews().delete(review);
}

export async function reviewNotesOf({ storagePrefix }: EditOwner): Promise<void> {
  for (const [review, owner] of reviews()) {
    if (owner.storagePrefix === storagePrefix) await review();
  }
}

/** How the keys of a layer's notes begin. The layer chooses their scope, names and values. `own` begins those of `owner`. */
export function notePrefixesOf(
  owner: EditOwner,
  kind: HeldKind,
  scope: string,
): { all: string; own: string } {
  const all = `${owner.storagePrefix}${FOLDERS[kind]}/${encodeURIComponent(scope)}/`;
  return { all, own: `${all}${owner.device ?? 'peer'}/` };
}

/** The names of the notes of `owner`, in all scopes. */
export function notesOf(owner: EditOwner, kind: HeldKind): string[] {
  const keys = tryStorage(() => Object.keys(localStorage)) ?? [];

  return keys.flatMap(key => {
    if (!key.startsWith(`${owner.storagePrefix}${FOLDERS[kind]}/`)) return [];

    const [device, name = ''] = key.split('/').slice(-2);
    return device === (owner.device ?? 'peer') ? name : [];
  });
}

/**
 * The kind of work of `owner` that a tab of this browser does not save in time, or that a closed page has left; null if there is
 * none. Call it after `saveHeldEdits`, and before counting the outbox.
 */
export async function findHeldWork(owner: EditOwner): Promise<HeldKind | null> {
  const locks = pageLocks();
  if (!owner.storagePrefix || !locks) return null;

  const notedKind = (): HeldKind | null =>
    (['text', 'files'] as const).find(kind => notesOf(owner, kind).length > 0) ?? null;

  const signal = runningClock.timeout(PATIENCE_MS);
  try {
    return await waitForLock(locks, lockNameOf(owner), { signal }, notedKind);
  } catch (error) {
    if (error !== signal.reason) throw error;
    return notedKind() ?? 'text'; // Text gets its note only when its batch ends, and if it fits.
  }
}

/** Returns a function that releases the lock. */
function lock(owner: EditOwner): () => void {
  const locks = owner.storagePrefix ? pageLocks() : null;
  let unlock = (): void => {};
  const released = new Promise<void>(resolve => (unlock = resolve));

  // A page that may not use locks has no outbox on disk, which a logout in another tab could delete.
  locks?.request(lockNameOf(owner), { mode: 'shared' }, () => released).catch(() => {});
  return unlock;
}

function lockNameOf({ storagePrefix }: EditOwner): string {
  return `${storagePrefix}held-edits`;
}
