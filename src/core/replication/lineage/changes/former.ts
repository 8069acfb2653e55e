import { FINAL, newStep, OF_COPY, UNKNOWN, type Step, type Trail } from './steps.ts';

/*
 * An ordinary lineage delivers only the difference from its marks, which hides the steps that it has taken in since. The
 * receiver gets that lineage's trail too, and makes up for them with the steps of this file.
 */

/** Encloses the id of a step in that of its notice. */
const NOTICE = '~';

const noticeOf = (id: string): string => NOTICE + id + NOTICE;

export const isNotice = (id: string): boolean => id.startsWith(NOTICE);

/** Whether the effect of this step has arrived within the value of an ordinary lineage. */
export const hasNotice = ({ receipts }: Trail, id: string): boolean => receipts.has(noticeOf(id));

/**
 * A step without an effect for each receipt that only the sender has, unless its step is among `delivered`. The authors
 * can still deliver those steps. A notice is a step, so that a continuation passes it on.
 */
export function notices(sender: Trail, receiver: Trail, delivered: readonly Step[]): Step[] {
  const known = new Set([...receiver.receipts.keys(), ...delivered.map(({ id }) => id)]);
  return [...sender.receipts.keys()].flatMap(id => {
    const isWritten = /^\w/.test(id) && !id.includes(OF_COPY);
    if (known.has(id) || !(isWritten || isNotice(id))) return [];
    return { ...newStep(isWritten ? noticeOf(id) : id, FINAL, null, null), own: UNKNOWN };
  });
}
