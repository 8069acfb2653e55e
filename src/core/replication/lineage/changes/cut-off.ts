/*
 * A continuation can find a write whose outcome its parent had not stored. It delivers the write as a step of its own,
 * because the parent may abort it. The parent may also commit it, and then has the same write under another id. So the
 * step's id names the parent, and a receiver can tell when it may be given the write twice.
 */

const SUFFIX = '.cut';

/** Marks a write whose tab has ended. That tab may have confirmed the write without storing the outcome. */
const ENDED = '.ended';

/** `parent` is the tag of the lineage in which the write began. */
export function cutOffId(parent: string, name: string, hasTabEnded: boolean): string {
  return `${parent}:${name}${hasTabEnded ? ENDED : ''}${SUFFIX}`;
}

export const isCutOff = (id: string): boolean => id.endsWith(SUFFIX);

export const mayBeConfirmed = (id: string): boolean => id.endsWith(ENDED + SUFFIX);

/** The tag of the lineage in which a step of any kind was written. */
export const authorOf = (id: string): string => id.split(/[.:]/, 1)[0] ?? '';
