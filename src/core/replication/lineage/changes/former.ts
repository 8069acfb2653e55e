import {
  copyStep,
  digestOfState,
  FINAL,
  isCopy,
  isCopyBy,
  newStep,
  UNCERTAIN,
  UNKNOWN,
  type Past,
  type State,
  type Step,
  type Trail,
} from './steps.ts';

/*
 * An ordinary lineage delivers only the difference from its marks, which hides the steps that it has taken in since. The
 * receiver gets that lineage's trail too, and makes up for them with the steps of this file.
 */

/** Encloses the id of a step in that of its notice. */
export const NOTICE = '~';

const noticeOf = (id: string): string => NOTICE + id + NOTICE;

export const isNotice = (id: string): boolean => id.startsWith(NOTICE);

/** Whether the effect of this step, or of a part of it, has arrived within the value of an ordinary lineage. */
export const hasNotice = ({ receipts }: Pick<Trail, 'receipts'>, id: string): boolean =>
  receipts.has(noticeOf(id));

/**
 * A step without an effect for each step of which the sender has more than the receiver, unless it is among `delivered`.
 * The authors can still deliver those steps. A notice is a step, so that a continuation passes it on.
 */
export function notices(sender: Trail, receiver: Trail, delivered: readonly Step[]): Step[] {
  const ids = new Set(delivered.map(({ id }) => id));
  return [...sender.receipts].flatMap(([id, { stamp }]) => {
    const isKnown = ids.has(id) || stamp <= (receiver.receipts.get(id)?.stamp ?? -1);
    const isWritten = /^\w/.test(id) && !isCopy(id);
    if (isKnown || !(isWritten || isNotice(id))) return [];
    return { ...newStep(isWritten ? noticeOf(id) : id, FINAL, null, null), own: UNKNOWN };
  });
}

/**
 * The change of a sender that is back at its mark, `value`, after a step that both sides have taken in since they parted.
 * It has no base, so it conflicts unless it is given the sender's past.
 *
 * That step itself may have led back to the mark, as when its author has inserted and deleted a row. A receiver with only
 * its beginning then gets the rest, because the author may have ended in the sender.
 */
export function stepBack(sender: Past, receiver: Trail, value: State): Step[] {
  const last = commonResults(sender, receiver).at(-1);
  if (!last) return [];
  const [author, id, stamp, digest] = last;
  if (digest !== digestOfState(value)) {
    return [{ ...copyStep({ author, name: noticeOf(id) }, UNCERTAIN, value), mayBeKnown: true }];
  }
  const hasPart = (receiver.receipts.get(id)?.stamp ?? stamp) < stamp;
  return hasPart ? [newStep(id, stamp, value, value)] : [];
}

/** The sender's results of the steps that the receiver has taken in by itself. */
export function commonResults(
  { results }: Past,
  { past, steps, receipts }: Trail,
): Past['results'] {
  const ids = [...receipts.keys()];
  return results.filter(([holder, id]) => {
    const own = past.results.filter(result => result[1] === id);
    // The receiver has had this result since they parted, or with a later copy, which has moved the marks.
    const isKnown =
      own.some(([other]) => other === holder) || ids.some(one => isCopyBy(holder, one));
    return id !== '' && !isKnown && (own.length > 0 || steps.some(step => step.id === id));
  });
}
