import { digestOf } from '../../content/partition-key.ts';
import { authorOf, isCutOff, mayBeConfirmed } from './cut-off.ts';
import { hasNotice, isNotice } from './former.ts';
import { formsOf, hasHad, isInherited, noteResult } from './past.ts';
import {
  changesNumber,
  digestOfState,
  FINAL,
  hasNewNumber,
  inherit,
  isCopy,
  isCopyBy,
  isSameState,
  NO_PAST,
  OF_COPY,
  undecidedBefore,
  UNKNOWN,
  valueOfState,
  type State,
  type Step,
  type Trail,
} from './steps.ts';

/*
 * The receiver's side of a merge: which of the delivered steps it lacks, and which it may have had under another id.
 */

/** A change to apply, and the steps that it stands for. */
export type Due = {
  readonly before: State;
  readonly after: Uint8Array | null;
  readonly mayBeKnown: boolean;
  /** The receiver may have had a part of this change under another id. */
  readonly mayRepeat: boolean;
  /** The receiver's value may include a part of this change, so a hook could add it twice. */
  readonly mayCountTwice: boolean;
  /** The change is a copy of a value that the receiver has had, if both come from one insertion. */
  readonly isOldCopy: boolean;
  readonly steps: readonly Step[];
};

/** Whether the change stores a value again that the receiver has deleted. */
export function rewritesDeleted({ steps, after }: Due, theirs: State): boolean {
  return theirs === null && after !== null && steps.some(({ isRewrite }) => isRewrite);
}

/**
 * Whether the change has a write that the receiver may have had, and overwritten since. It is listed, because
 * applying it or giving it to a hook could add an amount twice, or bring back a deleted value.
 */
export function isDoubtful({ steps, before, after, mayRepeat }: Due, theirs: State): boolean {
  if (isSameState(after, theirs)) return false;
  // A side that looks unchanged may have taken the write back.
  if (mayRepeat && (isSameState(before, theirs) || isSameState(before, after))) return true;
  return (
    steps.every(({ id }) => isCutOff(id)) &&
    (changesNumber(before, after) || !isSameState(before, theirs))
  );
}

/** The changes among these steps that a lineage lacks, in order. `self` is its tag. */
export function dueChanges(given: readonly Step[], trail: Trail, self: string): Due[] {
  const steps = withValues(given);
  const known = { ...trail, receipts: new Map(trail.receipts) };
  const due: Due[] = [];
  let open: { readonly before: State; readonly steps: Step[] } | null = null;
  for (const [at, one] of steps.entries()) {
    const receipt = known.receipts.get(one.id);
    const isOwn = one.id === '' || one.id.startsWith(`${self}.`);
    const isLacking = !isOwn && one.stamp > (receipt?.stamp ?? 0);
    const undecided = isLacking ? undecidedBefore(one.id, known) : [];
    inherit(known, [one]); // It may come by several routes.
    // The receiver has another part of this change than the sender had, so the author's values say what is new.
    const isRebased = isLacking && receipt !== undefined && receipt.stamp !== one.from;
    if (isLacking) open ??= { before: isRebased ? receipt.own : one.before, steps: [] };
    // A receiver with a part of the change has had the rewritten value.
    if (isLacking) open?.steps.push(receipt ? { ...one, isRewrite: false } : one);
    const after = isRebased && open?.steps.length === 1 ? one.own : one.after;
    // Without its value, a step is applied together with the next one.
    if (!open || typeof after === 'string') continue;
    const wasCutOff = (value: State): boolean =>
      undecided.some(([, { own }]) => isSameState(own, value));
    // The author has committed the write that the receiver has already, and has written nothing after it.
    const isRepeat = open.steps.length === 1 && wasCutOff(one.own);
    const mayRepeat = isCutOff(one.id)
      ? isOvertaken(one, known, self)
      : undecided.length > 0 && !isRepeat && !wasCutOff(open.before);
    const isNoticed = hasNotice(known, one.id);
    const wasInserted = isNoticed && !receipt && one.before === null && after !== null;
    // The sender's root has had more of this step than the receiver, so its copy has brought that part.
    const isInCopy =
      receipt !== undefined && receipt.stamp < one.from && steps.some(({ id }) => isCopy(id));
    // The author has ended a step of which the receiver has all writes.
    const isNew = !isRepeat && !(receipt && isSameState(receipt.own, after));
    const change = {
      ...open,
      ...(isRepeat && { before: after }),
      after,
      mayBeKnown: one.mayBeKnown,
      mayRepeat: mayRepeat || (isNew && (wasInserted || mayRepeatInsertion(one, trail, self))),
    };
    // Another step has the value of this copy's mark. Both sides may have taken in the same steps since then.
    const hasMarkAsBase = isCopy(one.id) && one.before !== given[at]?.before;
    due.push({
      ...change,
      mayCountTwice:
        isNoticed || isInCopy || hasMarkAsBase || mayCountInsertionTwice(change, one, trail),
      isOldCopy: isCopy(one.id) && addsNothing(one, trail),
    });
    open = null;
  }
  return due;
}

/**
 * Only the sender's receipts can show that a copy is new. An earlier copy of the same lineage counts too, because its
 * delivery may have ended before it moved the marks.
 */
function mayCountInsertionTwice(
  { before, mayBeKnown, mayRepeat }: Pick<Due, 'before' | 'mayBeKnown' | 'mayRepeat'>,
  step: Step,
  { receipts }: Trail,
): boolean {
  if (before !== null || mayBeKnown) return false;
  const hasCopy = [...receipts.keys()].some(isCopy);
  return mayRepeat || (isCopy(step.id) && (!step.receipts || hasCopy));
}

/**
 * A receiver without receipts has inherited its value. The sender then has added nothing, unless its past shows that it
 * has changed the value since a merge brought it.
 */
function addsNothing({ after, past }: Step, { receipts, steps }: Trail): boolean {
  const [, , , first = after] = past?.results[0] ?? [];
  if (receipts.size === 0) return isSameState(first, after);
  return [...receipts.values(), ...steps].some(({ own }) => isSameState(own, after));
}

/** Replaces digests by the values that other steps have. */
function withValues(steps: readonly Step[]): readonly Step[] {
  const all = steps.flatMap(({ before, after, own }) => [before, after, own]);
  if (!all.some(known => typeof known === 'string')) return steps;
  const values = new Map(
    all.flatMap(one => (one instanceof Uint8Array ? [[digestOf(one), one]] : [])),
  );
  const fill = (known: State): State => (typeof known === 'string' && values.get(known)) || known;
  return steps.map(one => {
    return { ...one, before: fill(one.before), after: fill(one.after), own: fill(one.own) };
  });
}

/** Whether the receiver has a later state of the lineage in which this write was cut off. */
function isOvertaken({ id, before }: Step, { receipts }: Trail, self: string): boolean {
  if (authorOf(id) === self) return mayBeConfirmed(id);
  const ofAuthor = [...receipts].filter(([other]) => other.startsWith(`${authorOf(id)}.`));
  return (
    ofAuthor.length > 0 &&
    ofAuthor.every(([, { stamp, own }]) => stamp === FINAL || !isSameState(own, before))
  );
}

/**
 * Whether the receiver may have had this insertion. An ordinary lineage delivers its values without the ids of the steps
 * that it has taken in, and their authors can deliver those steps too. So can any other ordinary lineage that has them.
 */
function mayRepeatInsertion(step: Step, { receipts, past, steps }: Trail, self: string): boolean {
  const { id, before, after, receipts: sent } = step;
  if (before !== null || after === null) return false;
  if (!isCopy(id)) {
    return [...receipts].some(([one, { own }]) => isCopy(one) && isSameState(own, after));
  }
  const [lineage = ''] = id.split(OF_COPY);
  const others = [...receipts.keys()].filter(
    other => !isCopyBy(lineage, other) && !isNotice(other),
  );
  if (!sent) return others.length > 0;
  // A row is in another slot than its trail, so a continuation for good may have inherited only the trail.
  if (!steps[0] && isInherited(past, step, self)) return false;
  // The marks lack a value that a continuation has taken from a sibling, or has overwritten without a copy.
  const [, first = '', , , wasAbsent = true] = past.results[0] ?? [];
  if (!wasAbsent && (first === '' || others.includes(first))) return true;
  const isShared = (other: string): boolean =>
    sent.has(other) || hasNotice({ receipts: sent }, other);
  return others.some(other => isCopy(other) || isCutOff(other) || isShared(other));
}

/** The change with the receiver's value as its base, if the sender has had that value. `self` is the receiver's tag. */
export function rebased(due: Due, trail: Trail, self: string, theirs: State): Due {
  const [first] = due.steps;
  if (!first || !isCopy(first.id) || typeof theirs === 'string') return due;
  const forms = formsOf(theirs, trail.past);
  if (typeof due.before === 'string' && forms.has(due.before)) return { ...due, before: theirs };
  // A continuation notes no results, so it cannot tell whether a later merge has replaced the value.
  const isCurrent = trail.steps.every(({ id }) => id.startsWith(`${self}.`));
  // The sender has committed that write and has written on, or the write was never confirmed.
  const hasCutOff = undecidedBefore(first.id, trail).some(
    ([id, { own }]) => mayBeConfirmed(id) && forms.has(digestOfState(own)),
  );
  return isCurrent && (hasCutOff || hasHad(first.past ?? NO_PAST, trail.past, forms))
    ? { ...due, before: theirs, mayRepeat: false }
    : due;
}

/** Notes that a change has taken the value from `before` to `after`. A continuation keeps the steps, to pass them on. */
export function noteApplied(
  trail: Trail,
  due: Due,
  values: { readonly before: State; readonly after: State },
  { tag, isContinuation }: { readonly tag: string; readonly isContinuation: boolean },
): void {
  const { after } = values;
  const last = due.steps.at(-1);
  if (last && !isContinuation) noteResult(trail, tag, { ...last, ...values });
  const before = wasThereAlready(due, values.before, after) ? due.before : values.before;
  for (const [at, one] of isContinuation ? due.steps.entries() : []) {
    const from = trail.receipts.get(one.id)?.stamp ?? 0;
    trail.steps.push({ ...one, from, before: at === 0 ? before : after, after });
  }
  inherit(trail, due.steps);
}

/**
 * Whether the change had no effect because its result was there already. That value may come from an older copy than
 * the author's, which lacks a key that the author has deleted. The ordinary lineage then still needs the change.
 */
function wasThereAlready(due: Due, before: State, after: State): boolean {
  if (due.mayBeKnown || due.before === UNKNOWN) return false;
  if (!isSameState(before, after) || !isSameState(due.after, after)) return false;
  // The same new number has gone to a hook, or is listed.
  return !hasNewNumber(valueOfState(due.before), valueOfState(after));
}
