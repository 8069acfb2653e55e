import type { Transaction } from '../../../index.ts';
import type { GroupLevel, User } from '../protocol/levels.ts';
import { namesOf, noteChange, readAll, type Reader, type Root } from './records.ts';

/*
 * Each membership is stored twice, and one transaction changes both: in the person's roster under the group's id, and in
 * the group's roster under the person's id. Rights come only from the person's roster.
 *
 * A merge can bring back a deleted or changed row, but never loses a new one. So each end of a membership and each
 * demotion adds a mark to both rosters, and a row counts only as far as no mark names it.
 */

export const GROUP_COUNT_MAX = 100;
export const MEMBER_COUNT_MAX = 1_000;
/** A roster keeps the latest marks. Each write of a person reads the person's roster. */
const MARK_COUNT_MAX = { person: 200, group: 2_000 };
const MARK = 'ended/';

export type Membership = {
  /** Random, and the same until the person leaves. */
  readonly id: string;
  /** Random, and the same until the person is demoted. Null if a mark names it. */
  readonly grant: string | null;
  readonly level: GroupLevel;
  /** The id of the invitation that admitted the member. */
  readonly invitation: string | null;
  /** Only in the group's roster. */
  readonly label?: string;
  /** Only in the group's roster: those of the latest calls of `setLevel`. */
  readonly nonces?: readonly string[];
};

export type Roster = ReadonlyMap<string, Membership>;

/** One person in one group. */
export interface PersonInGroup {
  readonly group: string;
  readonly person: string;
}

/** The memberships of a person, by group. */
export function membershipsOf(from: Reader, root: Root, person: string): Promise<Roster> {
  return readRoster(from, namesOf(root).memberships(person));
}

/** The memberships of a group, by person. It may list a person who is removed from the network. */
export function membersOf(from: Reader, root: Root, group: string): Promise<Roster> {
  return readRoster(from, namesOf(root).members(group));
}

export function levelsOf(memberships: Roster): User['groups'] {
  return Object.fromEntries(Array.from(memberships, ([group, { level }]) => [group, level]));
}

async function readRoster(from: Reader, name: string): Promise<Roster> {
  const rows = await readAll<Membership>(from, name);
  const roster = new Map<string, Membership>();
  for (const [key, row] of rows) {
    if (key.startsWith(MARK) || rows.has(MARK + row.id)) continue;
    const isDemoted = rows.has(MARK + String(row.grant));
    roster.set(key, isDemoted ? { ...row, level: 'reader', grant: null } : row);
  }
  return roster;
}

/** Null deletes the membership. `ended` is the id or the grant that no merge may bring back. */
export async function writeMembership(
  tx: Transaction,
  root: Root,
  { group, person }: PersonInGroup,
  membership: Membership | null,
  ended: string | null = null,
): Promise<void> {
  const own = namesOf(root).memberships(person);
  const all = namesOf(root).members(group);
  await Promise.all([
    noteChange(tx, person),
    ended !== null && mark(tx, own, ended, MARK_COUNT_MAX.person),
    ended !== null && mark(tx, all, ended, MARK_COUNT_MAX.group),
  ]);
  if (!membership) return deleteMembership(tx, root, { group, person });
  const { id, grant, level, invitation } = membership;
  tx.partition<Membership>(own).put(group, { id, grant, level, invitation });
  tx.partition<Membership>(all).put(person, membership);
}

/** For a person who is removed from the network, whose own mark covers all groups. */
export async function dropMemberships(
  tx: Transaction,
  root: Root,
  person: string,
  { isSuspect }: { readonly isSuspect: boolean },
): Promise<void> {
  for (const [group, { invitation }] of await membershipsOf(tx, root, person)) {
    deleteMembership(tx, root, { group, person });
    // The person could come back with it, as a newcomer.
    if (isSuspect && invitation !== null) {
      tx.partition(namesOf(root).groupInvitations(group)).delete(invitation);
    }
  }
}

function deleteMembership(tx: Transaction, root: Root, { group, person }: PersonInGroup): void {
  tx.partition(namesOf(root).memberships(person)).delete(group);
  tx.partition(namesOf(root).members(group)).delete(person);
}

/** The values of the marks number them. */
async function mark(tx: Transaction, name: string, id: string, countMax: number): Promise<void> {
  const marks = [...(await readAll<number>(tx, name))]
    .filter(([key]) => key.startsWith(MARK))
    .sort(([, a], [, b]) => b - a);
  const roster = tx.partition<number>(name);
  roster.put(MARK + id, (marks[0]?.[1] ?? 0) + 1);
  for (const [key] of marks.slice(countMax - 1)) roster.delete(key);
}
