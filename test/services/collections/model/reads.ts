/*
 * The steps that read.
 */

import { endOf, type End } from './judge.ts';
import { resultOf, type Outcome, type Rows } from './model.ts';
import type { Read, Row, Style } from './program.ts';
import type { User } from './user.ts';

/** A client needs a local copy for search and SQL. */
export function canRead({ tab, isKnown }: User, read: Read): boolean {
  if ((tab.isCut && !tab.isOffline) || !isKnown) return false;
  return 'query' in read || read.type === 'get' || tab.mode !== 'client';
}

export function readOutcomes({ judge, release }: User, read: Read, rows: Rows): Outcome[] {
  const value = resultOf(rows, read, judge.deployment.termsOf(1));
  const excuses = judge.deployment.excuses(read, release, rows);
  return [{ rows, value }, ...excuses.map(code => ({ rows, code }))];
}

/** Of an export, only the keys are compared here. An import of the file shows whether the rest is right. */
export function startRead({ tab, tabs }: User, read: Read, style?: Style): Promise<End> {
  const call = endOf(async () => {
    if (read.type !== 'export') return tab.page.read(read, style);
    const text = await tabs.sim.external((await tab.page.export()).text());
    const lines = text.split('\n').filter(line => line !== '');
    return lines.map(line => (JSON.parse(line) as Row).id);
  });
  return tabs.inTime(call, () => read.type);
}

/** Returns whether it has read rows. */
export async function read(user: User, call: Read, style?: Style): Promise<boolean> {
  if (!canRead(user, call)) return false;
  if (/localRows|sql|search|export/.test(call.type)) await user.catchUp();
  const end = await startRead(user, call, style);
  user.judge.check(call.type, user.tab, readOutcomes(user, call, user.rows()), end);
  return end.code === undefined;
}
