import { Scope } from '../../../../kit/transactions.ts';

const drafts = /* @__PURE__ */ new Scope(null);

/** Runs an action against the local rows. */
export function runAsDraft(work: () => unknown): Promise<unknown> {
  return drafts.run(work);
}

/** Like `Tabring.isInTransaction`, but only for such a run. */
export function isInDraft(): boolean {
  return drafts.isAround;
}
