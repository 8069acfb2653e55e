import { Scope } from '../../../../../kit/transactions.ts';
import { perStore, type PartitionStore } from '../../../support/store.ts';

const drafts = /* @__PURE__ */ new Scope(null);
const lives = /* @__PURE__ */ new Scope(null);
const openCounts = /* @__PURE__ */ perStore<{ count: number }>();
/** Unlike `isInDraft`, it needs no stack traces. */
let runningCount = 0;

/** Runs an action against the local rows. */
export async function runAsDraft(work: () => unknown): Promise<unknown> {
  runningCount += 1;
  try {
    return await drafts.run(work);
  } finally {
    runningCount -= 1;
  }
}

/**
 * Notes that a collection or a group of actions is opened, and returns whether an action may be opening it again. That
 * must not count as news, because news make all pending actions run again, and this one would open it again.
 */
export function isReopened(store: PartitionStore, traits: readonly unknown[]): boolean {
  const openings = openCounts(store, JSON.stringify(traits), () => ({ count: 0 }));
  openings.count += 1;
  return openings.count > 1 && runningCount > 0;
}

/** Runs a live function. As in a draft, its writes are refused. */
export function runAsLive<T>(work: () => T | Promise<T>): Promise<T> {
  return lives.run(work);
}

/** Like `Tabring.isInTransaction`, but only for a draft or a live function. */
export function isInDraft(): boolean {
  return drafts.isAround || lives.isAround;
}

export function isInLive(): boolean {
  return lives.isAround;
}
