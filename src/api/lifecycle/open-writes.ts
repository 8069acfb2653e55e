/*
 * The application's writes that are neither saved nor committed. `close` and `leave` wait for them, and the page asks
 * before it unloads. A write counts from its public call, because it may wait for code, a validator or its turn before
 * it reaches the ring.
 */

import { guardUnload } from './unload-guard.ts';

/** A registered symbol, because a service may come from another bundle than its ring. */
const WRITES = Symbol.for('tabring/writes');

/** Under this key a ring has its parts, for `tabring/views`. That layer must not import the ring, which readers lack. */
export const PARTS = Symbol.for('tabring/parts');

/** Marks the options of a call that the library makes itself. Such a call does not count. */
export const BY_LIBRARY = Symbol.for('tabring/by-library');

export interface OpenWrites {
  /** Each resolves when its write has ended, in whatever way. */
  readonly ends: Set<Promise<void>>;
  /** Whether the page asks before it unloads. */
  asks(): boolean;
  /** Counts the same writes, as a ring does for its gateway. */
  readonly parent?: OpenWrites | undefined;
  /** When the latest write ended, by `performance.now`. */
  endedMs?: number;
  /** Set once the application has asked the ring to end. */
  isClosed?: boolean;
  /** Set once the owner has an outbox. */
  unsent?: Unsent;
  /** Set once the owner has files. `count` is the number of those that have not left this browser. */
  files?: Unsent & { readonly count: number };
  /** Called when that number may have changed. */
  onFiles?: () => void;
  /** What follows the last write, such as publishing a view. They never reject, and limit their own time. */
  lastSteps?: Set<() => Promise<void>>;
}

/** The saved edits that an owner can send. Those that wait for another page or another network do not count. */
export interface Unsent {
  /** Equal for owners that can send each other's edits; null if no other owner can. */
  readonly sharedName: string | null;
  /** Whether there are any. With `whileOnline`, there are none while the network does not answer. */
  has(whileOnline: boolean): boolean;
  /** Resolves when `has` is false, or the owner has ended. */
  sent(whileOnline: boolean): Promise<void>;
}

/** Makes `owner`, such as a ring or a client, count its writes. */
export function setWrites(owner: object, writes: OpenWrites): void {
  Object.defineProperty(owner, WRITES, { value: writes });
}

/** Makes `owner` count its writes, and `parent` too. The page asks for them only if both want that. */
export function countWrites(owner: object, parent: object | undefined, asks = true): void {
  const outer = writesOf(parent);
  setWrites(owner, { ends: new Set(), asks: () => asks && (outer?.asks() ?? true), parent: outer });
}

/** Undefined for an owner that counts none, such as an application's own `PartitionStore`. */
export function writesOf(owner: object | undefined): OpenWrites | undefined {
  return owner && (Reflect.get(owner, WRITES) as OpenWrites | undefined);
}

/** Whether these options have the mark `BY_LIBRARY`. */
export function isByLibrary(options: unknown): boolean {
  return BY_LIBRARY in Object(options);
}

/** Counts a write until the returned function is called. The page does not ask for it while `isDue` is false. */
export function beginWrite(owner: object | undefined, isDue?: () => boolean): () => void {
  const writes = writesOf(owner);
  const release = writes?.asks() ? guardUnload(isDue) : undefined;
  let end = (): void => {};
  const ended = new Promise<void>(resolve => (end = resolve));
  for (let each = writes; each; each = each.parent) each.ends.add(ended);
  return () => {
    for (let each = writes; each; each = each.parent) {
      each.ends.delete(ended);
      each.endedMs = performance.now();
    }
    release?.();
    end();
  };
}

/** Counts a write until it settles, and settles like it. */
export async function trackWrite<T>(
  owner: object | undefined,
  write: Promise<T> | (() => Promise<T> | T),
  isDue?: () => boolean,
): Promise<T> {
  const end = beginWrite(owner, isDue);
  try {
    return await (typeof write === 'function' ? write() : write);
  } finally {
    end();
  }
}

/** Whether `writesEnded` has anything to wait for. */
export function hasWrites({ ends, unsent, files, lastSteps }: OpenWrites): boolean {
  return ends.size > 0 || !!lastSteps?.size || [unsent, files].some(each => each?.has(true));
}

/**
 * Resolves when the present writes have ended, and those that began meanwhile: an edit that is saved only in memory is
 * followed by its commit. It waits for no later ones, because a page may write without a pause. Then it waits for the
 * outbox and the files, while the network answers, and for the last steps.
 */
export async function writesEnded(writes: OpenWrites): Promise<void> {
  await Promise.all(writes.ends);
  await Promise.all(writes.ends);
  await writes.unsent?.sent(true);
  await writes.files?.sent(true);
  for (const step of writes.lastSteps ?? []) await step();
}
