import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import { whenAborted } from '../abort.ts';
import { hasPageInSession } from '../lifecycle/siblings.ts';
import { pageLocks, waitForLock } from '../page-locks.ts';
import { browserKey } from '../page-profile.ts';
import { keyMemoryNameOf } from '../secrets/key-memory.ts';
import { withinDeadline } from './deadline.ts';
import { Deletions } from './deletions.ts';
import { announceForget, forgetNameOf } from './forget-notice.ts';
import {
  findHeldWork,
  notesOf,
  reviewNotesOf,
  saveHeldEdits,
  type HeldKind,
} from './held-edits.ts';
import { deleteLayerStorage, storagePrefixOf } from './layer-storage.ts';
import { noteLogout } from './logouts.ts';
import { dropKeeper, readMarkNote } from './mark-note.ts';
import { holdersKey } from './named-holders.ts';
import { countOutbox, EMPTY_OUTBOX, offlineNameOf, type OutboxCounts } from './offline-store.ts';
import { clearOutdatedNote } from './outdated-note.ts';
import { clearFormer } from './own-store.ts';
import { stateOfDatabase, storeError } from './peer-database.ts';
import { listStores } from './store-claims.ts';
import { peerOfStoreName, storeNameOf } from './store-name.ts';
import { runningClock } from '../running-clock.ts';

/**
 * How long tabs get to leave and release their stores. After that their locks are stolen: a suspended tab does
 * not react to the notice.
 */
const RELEASE_MS = 7_000;

/** A tab that has still not left by this time is suspended. It blocks the deletions, so the wait for them ends. */
const BLOCKED_MS = 10_000;

/** How long a call waits for the lock of `forget`. A tab that runs has usually finished by then. */
const TURN_MS = 10_000;

const REFUSALS: Record<HeldKind, string> = {
  text: 'this browser has shared text that is not saved yet: open its document, or pass force: true to discard it',
  files:
    'this browser has the only copy of a file: keep the application open until the vault or another browser has it, free it, or pass force: true to discard it',
};

/**
 * Removes everything that this browser keeps of a network, after its open tabs have left. Rejects with `TabringError`
 * `store-failed`, or with `busy` if only this browser has some edits, text or files, and the call is not forced.
 */
export async function forgetNetwork(network: string, isForced: boolean): Promise<void> {
  if (isStorageRefused()) {
    await announceForget(network);
    return noteLogout(network, { isOwn: true });
  }

  const locks = pageLocks();
  const forget = async (): Promise<void> => {
    if (locks && !isForced) await checkDispensable(network);

    const left = announceForget(network);
    // A page without Web Locks has no stores on disk.
    const failures = locks ? await deleteAll(locks, network, left) : await left.then(() => []);

    const note = readMarkNote(network);
    clearFormer(network);
    clearOutdatedNote(network);
    clearLocalStorage(network, { mayHaveStores: failures.length > 0 });
    noteLogout(network, { isOwn: true });
    if (failures.length > 0) throw failures[0];

    // If this browser was the last keeper, the next page founds the network anew.
    if (note) await dropKeeper(network, note);
  };
  try {
    await (locks ? forgetInTurn(locks, network, forget) : forget());
  } catch (error) {
    throw storeError(error, 'the data of the network cannot be removed');
  }
}

/**
 * Runs `forget` under the lock for which `join` waits. If a suspended tab keeps that lock, it runs without it: two tabs
 * can delete the same data.
 *
 * The lock is never stolen, because its holder goes on deleting when it wakes up, and would remove the data of a later
 * login. The request stays in the queue until the work is done, so a later `join` waits for both tabs.
 */
async function forgetInTurn(
  locks: LockManager,
  network: string,
  forget: () => Promise<void>,
): Promise<void> {
  let running: Promise<void> | undefined;
  const runOnce = (): Promise<void> => (running ??= forget());

  const withdrawal = new AbortController();
  const locked = waitForLock(locks, forgetNameOf(network), { signal: withdrawal.signal }, runOnce);

  let cancelTimer = (): void => {};
  const overdue = new Promise<void>(resolve => {
    cancelTimer = runningClock.after(TURN_MS, resolve);
  });

  try {
    await Promise.race([locked, overdue.then(runOnce)]);
  } finally {
    cancelTimer();
    withdrawal.abort();
  }
}

/**
 * Removes the notes of a tab that has left for the logout of this time. A tab that was suspended may have written to local
 * storage after `forget` had cleared it. It clears that again, unless a later login has made a store. Never rejects.
 */
export async function clearAfterLeaving(network: string, atMs: number): Promise<void> {
  clearFormer(network);
  clearOutdatedNote(network);

  const isLate = Date.now() - atMs >= RELEASE_MS;
  if (!isLate || isStorageRefused()) return;

  const mayBeLoggedIn = await hasLastingStore(network).catch(() => true);
  // A login may be creating its store right now.
  if (!mayBeLoggedIn) clearLocalStorage(network, { mayHaveStores: true });
}

/** The list still has the stores whose deletion has waited for this tab. A request to open one comes after that deletion. */
async function hasLastingStore(network: string): Promise<boolean> {
  const peers = await listStores(network);
  const states = await Promise.all(peers.map(peer => stateOfDatabase(storeNameOf(network, peer))));
  return states.some(state => state !== 'gone');
}

/** Rejects with `TabringError` `store-failed`. */
export async function countUnsent(network: string): Promise<OutboxCounts> {
  if (isStorageRefused() || !pageLocks()) return EMPTY_OUTBOX; // Such a page keeps no outbox on disk.
  try {
    return await withinDeadline('reading the outbox', countOutbox(network));
  } catch (error) {
    throw storeError(error, 'the outbox cannot be read');
  }
}

/** The number of files and batches of text for which `forget` refuses, although they are no actions of the outbox. */
export async function countHeld(network: string): Promise<number> {
  const owner = { storagePrefix: storagePrefixOf(network) };
  const { files } = await countUnsent(network);
  return files + notesOf(owner, 'files').length + notesOf(owner, 'text').length;
}

async function checkDispensable(network: string): Promise<void> {
  const owner = { storagePrefix: storagePrefixOf(network) };
  await withinDeadline('saving the last edits', saveHeldEdits(owner));
  await reviewNotesOf(owner);
  const held = await findHeldWork(owner);

  const { pending, rejected, files } = await countUnsent(network);
  if (pending + rejected > 0) {
    const text = `the outbox has pending or rejected actions (${pending + rejected}): wait until they are committed, dismiss the rejected ones, or pass force: true to discard them`;
    throw new TabringError('busy', text);
  }

  if (held !== null || files > 0) throw new TabringError('busy', REFUSALS[held ?? 'files']);
}

/** Whether the browser keeps nothing for this page, as in a sandboxed frame: then only rings in memory can exist. */
function isStorageRefused(): boolean {
  try {
    void localStorage;
    return false;
  } catch {
    return true;
  }
}

/** Deletes all databases and files, and resolves to the failures. `left` resolves when this page's rings have left. */
async function deleteAll(
  locks: LockManager,
  network: string,
  left: Promise<void>,
): Promise<unknown[]> {
  const patience = runningClock.timeout(RELEASE_MS);
  const blocked = new AbortController();
  const deletions = new Deletions(blocked.signal);
  await left;

  const cancelCheck = runningClock.after(BLOCKED_MS, () => {
    void hasPageInSession(locks, network).then(isOpen => isOpen && blocked.abort(blockedError()));
  });

  // The tabs need their other data until they have released their stores, or have lost them.
  const stores = deletions.attempt(deleteStores(locks, network, { patience, deletions }));
  await Promise.race([stores, whenAborted(patience)]);
  await Promise.all([stores, deleteLayerStorage(network, deletions)]);

  cancelCheck();
  return deletions.failures;
}

function blockedError(): TabringError {
  return new TabringError(
    'store-failed',
    "the data is not removed yet, because another tab of this browser does not react: the browser deletes the network's databases when that tab wakes up or closes",
  );
}

interface Removal {
  /** Fires when the tabs have had their time to release the stores. */
  readonly patience: AbortSignal;
  readonly deletions: Deletions;
}

/** Repeats until no store is left: a tab that was joining or continuing alone may have created another meanwhile. */
async function deleteStores(locks: LockManager, network: string, removal: Removal): Promise<void> {
  const deleted = new Set<PeerId>();
  for (;;) {
    const peers = (await findStores(locks, network)).filter(peer => !deleted.has(peer));
    if (peers.length === 0) return;
    await Promise.all(peers.map(peer => deleteStore(locks, storeNameOf(network, peer), removal)));
    for (const peer of peers) deleted.add(peer);
  }
}

/** The stores on disk, and those that are being created: their locks exist before their databases. */
async function findStores(locks: LockManager, network: string): Promise<PeerId[]> {
  const { held = [] } = await withinDeadline('listing the locks', locks.query());
  const locked = held.flatMap(({ name = '' }) => peerOfStoreName(name, network) ?? []);
  return [...new Set([...locked, ...(await listStores(network))])];
}

/** Deletes a store under its lock, so that no tab takes the deletion for an eviction and joins as a new peer. */
async function deleteStore(
  locks: LockManager,
  name: string,
  { patience, deletions }: Removal,
): Promise<void> {
  const remove = (): Promise<void> => deletions.deleteDatabase(name);
  try {
    await locks.request(name, { signal: patience }, remove);
  } catch (error) {
    if (error !== patience.reason) throw error;
    await locks.request(name, { steal: true }, remove);
  }
}

/**
 * Removes the browser's id, its marks, the keys of layers, and the list of stores of browsers that cannot list them.
 * If stores may be left, it keeps what a second call needs to find them, and what says who may open them.
 */
function clearLocalStorage(network: string, { mayHaveStores }: { mayHaveStores: boolean }): void {
  for (const key of Object.keys(localStorage)) {
    const isAside = /^tabring\/aside\/[^/]+\/(.*)$/s.exec(key)?.[1] === network;
    const isStore = peerOfStoreName(key, network) !== null;
    const isAboutStores = isAside || isStore || key === keyMemoryNameOf(network);
    if (isAboutStores && mayHaveStores) continue;

    const isOwn = [browserKey, holdersKey, offlineNameOf].some(keyOf => key === keyOf(network));
    const isOfLayer = key.startsWith(storagePrefixOf(network));
    if (isAboutStores || isOwn || isOfLayer) localStorage.removeItem(key);
  }
}
