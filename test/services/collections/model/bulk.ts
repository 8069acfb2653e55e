/*
 * The steps that write many rows, and undo.
 */

import type { Call } from './deployment.ts';
import { endOf } from './judge.ts';
import { deleteAll, importRows, insertAll, inverse, replay } from './model-bulk.ts';
import { select, type Outcome, type Terms } from './model.ts';
import {
  A_DATE,
  INFINITY,
  type Bulk,
  type Release,
  type Row,
  type StepOf,
  type Style,
} from './program.ts';
import { read } from './reads.ts';
import { Difference } from './tabs.ts';
import type { User } from './user.ts';

export interface Export {
  readonly blob: Blob;
  readonly isCsv: boolean;
  readonly release: Release;
  readonly rows: readonly Row[];
}

/** Makes a call that only a connected peer can make. */
export async function direct(
  user: User,
  call: Call,
  start: () => Promise<unknown>,
  outcomesOf: (terms: Terms) => Outcome[],
): Promise<Outcome> {
  const { tab, judge, release } = user;
  const { deployment, rows } = judge;
  let end = await user.finish(endOf(start));
  if (call.type === 'undo' && !end.code) end = await user.sent(); // It may go through the outbox.
  const excused = deployment.excuses(call, release, rows).map(code => ({ rows, code }));
  const releases = [...new Set([release, user.release])];
  const permitted = tab.device
    ? [{ rows, code: 'unsupported' }]
    : [...releases.flatMap(one => deployment.variantsOf(one)).flatMap(outcomesOf), ...excused];
  return judge.adopt(judge.check(call.type, tab, permitted, end), tab, {
    isInParts: call.type === 'insertAll' || call.type === 'import',
  });
}

/** Gives the refusal of a file the number of the row that it names, in place of its code. */
function numbered(call: Promise<number>, headerCount = 0): Promise<number> {
  return call.catch((error: Error & { readonly line?: number; readonly code?: string }) => {
    if (typeof error.line !== 'number' || error.code === 'outdated') throw error;
    throw Object.assign(new Error(error.message), { code: `row ${error.line - headerCount}` });
  });
}

export async function bulk(user: User, call: Bulk, style?: Style): Promise<void> {
  const { tab, judge, release } = user;
  const [{ rows, deployment }, { page }] = [judge, tab];
  if (tab.isCut) return;
  if (call.type === 'deleteAll') {
    const { query = { by: 'id' } } = call;
    // Many rows take several transactions, so a refusal would leave an unknown part deleted.
    if (rows.size > 100 || (tab.device && !page.hasIndexFor(query))) return;
    await direct(
      user,
      call,
      () => page.bulk(call, style),
      terms => deleteAll(rows, query, terms),
    );
  } else if (call.type === 'insertAll') {
    const [batch, excuses] = [
      { ...call, origin: judge.newName() },
      deployment.excuses(call, release, rows),
    ];
    await direct(
      user,
      call,
      () => page.bulk(call, style),
      terms => insertAll(rows, batch, terms, excuses),
    );
  } else if (!tab.device && call.rows.length > 0) {
    const isJson = ([, value]: [string, unknown]) => value !== A_DATE && value !== INFINITY;
    const lines = call.rows.map(
      row => Object.fromEntries(Object.entries(row).filter(isJson)) as Row,
    );
    const batch = { ...call, rows: lines, origin: judge.newName() };
    await direct(
      user,
      call,
      () => numbered(page.bulk(batch)),
      // Only the write finds an upgraded row, so the rows before it may be stored.
      terms => [
        ...importRows(rows, batch, terms),
        ...(deployment.isBehind(release) ? insertAll(rows, batch, terms, ['outdated']) : []).filter(
          ({ code }) => code === 'outdated',
        ),
      ],
    );
  }
}

/** Null if the file may have rows of both versions. */
export async function exportRows(user: User, step: StepOf<'export'>): Promise<Export | null> {
  const { tab, judge, release } = user;
  const { isCsv = false } = step;
  if (!(await read(user, step)) || (judge.deployment.hasBegun && release === 0)) return null;
  const rows = select(user.rows(), { by: 'id' }, {});
  return { blob: await tab.page.export(isCsv), isCsv, release, rows };
}

export async function restore(
  user: User,
  file: Export,
  { replace = false }: StepOf<'restore'>,
): Promise<void> {
  const { tab, judge, release } = user;
  if (file.rows.length === 0 || file.release > release || tab.isCut || tab.device) return;
  if (!replace) await bulk(user, { type: 'deleteAll' });
  const isOlder = file.release < release && judge.deployment.isBehind(file.release);
  const given = { blob: file.blob, ...(isOlder && { version: 0 }) };
  const batch = { rows: file.rows, replace, isStored: true, origin: judge.newName() };
  await direct(
    user,
    { type: 'import', rows: file.rows },
    () => numbered(tab.page.import(given, replace), Number(file.isCsv)),
    terms => importRows(judge.rows, batch, terms),
  );
  judge.count('restore');
}

export async function undo(user: User, type: 'undo' | 'redo'): Promise<void> {
  const { tab, judge } = user;
  if (!tab.page.undo || tab.isCut) return;
  await user.settle();
  const [from, to] = type === 'undo' ? [user.done, user.undone] : [user.undone, user.done];
  const [step, { rows }] = [from.at(-1), judge];
  let isMoved = false;
  const start = async (): Promise<boolean> => (isMoved = await tab.page.undo![type]());
  if (!step) {
    judge.check(`${type} of nothing`, tab, [{ rows, value: false }], await endOf(start));
    return;
  }
  const changes = type === 'undo' ? inverse(step) : step;
  const { code = '' } = await direct(user, { type: 'undo' }, start, terms =>
    replay(rows, changes, terms),
  );
  if (!isMoved && !code) throw new Difference(`${type} has found no step`, tab.mode);
  if (isMoved) to.push(step);
  // A step stays if a later attempt could succeed.
  if (isMoved || !['outdated', 'index-building'].includes(code)) from.pop();
}
