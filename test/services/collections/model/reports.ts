/*
 * Checks that every broken constraint is reported, and nothing else.
 */

import { endOf, show, type Judge } from './judge.ts';
import { faultsOf, isItem, itemsOf, overlap, type Rows } from './model.ts';
import type { Id, Row, Rules } from './program.ts';
import { Difference, type Tab, type Tabs } from './tabs.ts';

function overlappingPairs(rows: Rows, rules: Rules): Id[][] {
  const items = itemsOf(rows).filter(({ room }) => room);
  return items.flatMap(a => items.filter(b => overlap(a, b, rules)).map(b => [a.id, b.id]));
}

/** Calls `ready` and `violations`. */
export async function checkReady(judge: Judge, tab: Tab): Promise<void> {
  const { rows, deployment } = judge;
  const { items, release } = tab.page;
  if (deployment.isBehind(release)) return;
  const terms = deployment.termsOf(release);
  const faults = itemsOf(rows).flatMap(row =>
    faultsOf(rows, row, terms).map(code => ({ id: row.id, code })),
  );
  const codes = faults.map(({ code }) => code);
  const end = await endOf(() => items.ready());
  const refusals = [...codes, ...(deployment.isUniqueInDoubt ? ['duplicate'] : [])];
  const permitted = [
    ...(codes.includes('duplicate') ? [] : [{ rows }]),
    ...refusals.map(code => ({ rows, code })),
  ];
  judge.check('ready', tab, permitted, end);
  if (release === 1) {
    deployment.isStored = true;
    deployment.isReady ||= end.code !== 'duplicate';
    deployment.isUniqueInDoubt &&= end.code === 'duplicate';
  }
  const listed = (await items.violations()).map(({ row, code }) => ({ id: (row as Row).id, code }));
  const has = (list: readonly { id: Id; code: string }[], id: Id, code: string): boolean =>
    list.some(one => one.id === id && one.code === code);
  const isRight =
    listed.every(({ id, code }) => has(faults, id, code)) &&
    faults.every(
      ({ id, code }) => ['duplicate', 'overlap'].includes(code) || has(listed, id, code),
    ) &&
    overlappingPairs(rows, terms).every(pair => pair.some(id => has(listed, id, 'overlap')));
  if (!isRight) {
    throw new Difference('violations() is wrong', `${show(listed)}, expected ${show(faults)}`);
  }
  if (listed.length > 0) judge.count('violation');
}

/** After a merge, `conflicts` and its event must name each loser, and a row of each pair that has come to overlap. */
export async function checkConflicts(
  judge: Judge,
  tabs: Tabs,
  { losers, before }: { readonly losers: readonly Id[]; readonly before: Rows },
): Promise<void> {
  const { lists, items, release } = tabs.host.page;
  const terms = judge.deployment.termsOf(release);
  const [pairs, former] = [overlappingPairs(judge.rows, terms), overlappingPairs(before, terms)];
  const news = pairs.filter(pair => !former.some(one => one.join() === pair.join()));
  const listed = [...(await lists.conflicts()), ...(await items.conflicts())].map(({ id }) => id);
  const isRight =
    [...losers.map(id => [id]), ...news].every(ids => ids.some(id => listed.includes(id))) &&
    listed.every(id => [...losers, ...pairs.flat(), ...judge.deployment.broken].includes(id));
  if (!isRight) {
    throw new Difference(
      'conflicts() is wrong',
      `${show(listed)}, expected ${show({ losers, news })}`,
    );
  }
  if (listed.length === 0) return;
  const told = new Set<Id>();
  const stops = [lists, items].map(table => table.on('conflict', ({ id }) => void told.add(id)));
  await tabs.until('the listeners have all conflicts', () => listed.every(id => told.has(id)));
  for (const stop of stops) stop();
  for (const id of listed) await (isItem(id) ? items : lists).resolveConflict(id);
  judge.count('conflict');
}
