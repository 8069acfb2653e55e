/*
 * The contents of attachments, and the steps that add and read them.
 */

import type { Client } from '../../../../src/services/access/client/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { endOf } from './judge.ts';
import type { Outcome, Rows } from './model.ts';
import { FILE_SIZES, type FileName, type Step, type StepOf } from './program.ts';
import type { User } from './user.ts';

function bytesOf(name: FileName): Uint8Array<ArrayBuffer> {
  const length = FILE_SIZES[name];
  return Uint8Array.from({ length }, (_, at) => length + (at % 251) + (at >> 8));
}

/** Adds the files that a step names, as an application does before it writes them. */
export async function addFiles({ tab, tabs }: User, step: Step): Promise<void> {
  const text = JSON.stringify(step);
  for (const name of Object.keys(FILE_SIZES) as FileName[]) {
    if (!text.includes(`"file":"${name}"`)) continue;
    const add = async (blob: Blob) => {
      if (tab.device) return (tab.page.store as Client).files.add(blob);
      // A peer needs a connection for this. Tab 0 adds it too, so that a copy is always online.
      if (!tab.isCut && tab !== tabs.host) await (await openFiles(tab.ring)).add(blob);
      return (await openFiles(tabs.host.ring)).add(blob);
    };
    const { id, size } = await tabs.inTime(add(new Blob([bytesOf(name)])), () => 'adding a file');
    tabs.aliases.set(name, { id, size });
  }
}

function outcomeOf(rows: Rows, { id, from = 0, to }: StepOf<'file'>): Outcome {
  const name = rows.get(id)?.row['file'] as FileName | null | undefined;
  if (!name) return { rows, code: 'not-found' };
  if (from > FILE_SIZES[name]) return { rows, code: 'invalid-argument' };
  return { rows, value: Buffer.from(bytesOf(name).slice(from, to)).toString('hex') };
}

/** Without a connection, only a client's pending file is sure to be there. */
export async function readFile(user: User, step: StepOf<'file'>): Promise<void> {
  const { tab, tabs, judge } = user;
  const [{ id, from, to }, rows] = [step, user.rows()];
  const isPending = rows.get(id)?.row['file'] !== user.copy.get(id)?.row['file'];
  if (!user.isKnown || (tab.isCut && !(tab.mode === 'offline client' && isPending))) return;
  const call = endOf(async () => {
    const blob = await tab.page.items.file(id, 'file', { from, to });
    return Buffer.from(await tabs.sim.external(blob.arrayBuffer())).toString('hex');
  });
  const what = tab.isCut ? 'pending file' : `file of a ${tab.device ? 'client' : 'peer'}`;
  judge.check(what, tab, [outcomeOf(rows, step)], await tabs.inTime(call, () => what));
}
