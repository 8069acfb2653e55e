/** What a user may do, in ascending order. A visitor is a device that belongs to no person, or a newcomer. */
export type Level = 'visitor' | 'reader' | 'writer' | 'admin';

export const LEVELS: readonly Level[] = ['visitor', 'reader', 'writer', 'admin'];

/** What a member may do in a group. */
export type GroupLevel = Exclude<Level, 'visitor'>;

export const GROUP_ID_LENGTH = 24;
/** The secret of an invitation to a group begins with this, and with the id of the group. */
export const GROUP_SECRET_START = 'ffffffff';

/** The group that an invitation leads to; null for an invitation to the network. */
export function groupOfSecret(secret: string): string | null {
  const start = GROUP_SECRET_START.length;
  return secret.startsWith(GROUP_SECRET_START)
    ? secret.slice(start, start + GROUP_ID_LENGTH)
    : null;
}

/** The user of a device. */
export type User = {
  /** The id of the person; null for a device that was never admitted. */
  readonly id: string | null;
  readonly level: Level;
  /** Whether the person or this device was removed. The level is then `visitor`. */
  readonly isRemoved: boolean;
  /** The ids of the person's groups, with its level in each. */
  readonly groups: Readonly<Record<string, GroupLevel>>;
};

export const VISITOR: User = { id: null, level: 'visitor', isRemoved: false, groups: {} };

/** Whether the device belongs to a person. A newcomer is one, although its level is `visitor`. */
export function isPerson(user: Pick<User, 'id' | 'isRemoved'>): boolean {
  return user.id !== null && !user.isRemoved;
}

export function hasLevel(user: Pick<User, 'level'>, level: Level): boolean {
  return LEVELS.indexOf(user.level) >= LEVELS.indexOf(level);
}
