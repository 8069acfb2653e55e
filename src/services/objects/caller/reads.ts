import { hasCode, toErrorData } from '../errors.ts';
import type { Reply } from '../rows.ts';
import type { Snapshot } from '../store/directory.ts';
import { Execution, type Invocation } from '../store/execution.ts';
import { Frame, tooSlow, withinLimit } from '../store/frame.ts';
import { checkVersion, transact, type Workspace } from '../store/workspace.ts';
import type { Tab } from '../tab.ts';

/**
 * Runs a read in this tab, on a snapshot. Resolves to null if this tab's version of the class
 * cannot run it, so that a host must. Rejects only if the ring fails.
 */
export async function runRead(
  tab: Tab,
  { head, state }: Snapshot,
  invocation: Invocation,
): Promise<Reply | null> {
  const { ref, method, args } = invocation;
  const info = tab.classes.get(ref.type);
  if (state && state.version !== head?.version) return null; // It was migrated between the two reads.
  let needsTransaction = false;
  const outside = (): never => {
    needsTransaction = true;
    throw new Error('the read will run again in a transaction');
  };
  let reply: Reply;
  try {
    checkVersion(ref, head, info);
    const subject = { info, ref, head, state: info.stateFrom(state), isReadOnly: true };
    const frame = new Frame(tab, subject, { tx: outside, in: outside, onPost: outside });
    const returned = await withinLimit(
      tab,
      () => frame.call(method, args),
      () => tooSlow(ref, method),
    );
    ({ reply } = frame.finish(method, returned));
  } catch (error) {
    if (hasCode(error, 'outdated') || hasCode(error, 'migration-failed')) return null;
    reply = { error: toErrorData(error) };
  }
  return needsTransaction ? readInTransaction(tab, invocation) : reply;
}

async function readInTransaction(tab: Tab, invocation: Invocation): Promise<Reply | null> {
  const work = (workspace: Workspace): ReturnType<Execution['run']> =>
    new Execution(workspace, true).run(invocation);
  const { result: outcome } = await transact(tab, work, {});
  if (outcome.type === 'returned') return outcome.reply;
  if (outcome.type !== 'threw' || hasCode(outcome.error, 'outdated')) return null;
  return { error: toErrorData(outcome.error) };
}
