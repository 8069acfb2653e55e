/** What a user may do, in ascending order. A visitor is a device that belongs to no person. */
export type Level = 'visitor' | 'reader' | 'writer' | 'admin';

export const LEVELS: readonly Level[] = ['visitor', 'reader', 'writer', 'admin'];

/** The user of a device. */
export type User = {
  /** The id of the person; null for a device that was never admitted. */
  readonly id: string | null;
  readonly level: Level;
  /** Whether the person or this device was removed. The level is then `visitor`. */
  readonly isRemoved: boolean;
};

export const VISITOR: User = { id: null, level: 'visitor', isRemoved: false };

/** Whether the device belongs to a person. A newcomer is one, although its level is `visitor`. */
export function isPerson(user: Pick<User, 'id' | 'isRemoved'>): boolean {
  return user.id !== null && !user.isRemoved;
}

export function hasLevel(user: Pick<User, 'level'>, level: Level): boolean {
  return LEVELS.indexOf(user.level) >= LEVELS.indexOf(level);
}
