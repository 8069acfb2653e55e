/*
 * The step in which one offline copy is open in no tab while the other advances.
 */

import { isDeepStrictEqual } from 'node:util';
import { allRowsOf, show } from './judge.ts';
import { nameOf, type Rows } from './model.ts';
import type { StepOf } from './program.ts';
import { Difference } from './tabs.ts';
import type { User } from './user.ts';
import { write } from './writes.ts';

/** Copies that a live function has joined must advance together. Another one may stay behind, but no join shows that. */
export async function narrow(user: User, host: User, step: StepOf<'narrow'>): Promise<void> {
  const { tab, judge } = user;
  if (!tab.isOffline || tab.isCut || judge.deployment.hasBegun) return;
  const { only } = step;
  await user.settle();
  const [before, hasJoined] = [user.rows(), user.lives.some(one => one.hasJoined)];
  await user.reload(0, { only });
  for (const one of host.lives) one.isDue = true;
  await write(host, step.write);
  await user.catchUp(only);
  user.disconnect();
  if (step.stays) user.openViews();
  else await user.reload(0);
  const after = user.copy;
  const mixed: Rows = new Map([
    ...[...before].filter(([id]) => nameOf(id) !== only),
    ...[...after].filter(([id]) => nameOf(id) === only),
  ]);
  const got = await tab.page.copied();
  const isHeld = (rows: Rows): boolean => isDeepStrictEqual(allRowsOf(rows), got);
  const copy = (hasJoined ? [after] : [after, mixed]).find(isHeld);
  if (!copy) {
    const details = `${tab.mode}: ${show(got)}, expected ${show(allRowsOf(after))}`;
    throw new Difference('a copy that was not open is wrong', details);
  }
  user.copy = copy;
  if (!hasJoined) user.unjoined = isHeld(before) ? before : after;
  judge.count(hasJoined ? 'narrow after a join' : 'narrow');
}
