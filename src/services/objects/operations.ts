import { SerialQueue } from '../../kit/serial-queue.ts';
import { tieTo } from '../../kit/unawaited.ts';
import { sharedDeadline, sleep, withSignals } from '../../kit/waiting.ts';
import type { Transaction } from '../../index.ts';
import { checkPage, checkWait, packArguments } from './arguments.ts';
import { checks, hasCode, invalid } from './errors.ts';
import { methodProxy } from './proxy.ts';
import { byName } from './refs.ts';
import { isWaiting, KEYS, PLACES, SHARD_COUNT, type Head } from './rows.ts';
import type { Inspection, ListOptions, WaitOptions } from './space-types.ts';
import { readBacklog } from './store/backlogs.ts';
import { Assembly } from './store/components.ts';
import { isOfMethod } from './store/counted-transaction.ts';
import { checkReaches, reaches, readObject, rowsOf } from './store/directory.ts';
import { Execution, type Invocation } from './store/execution.ts';
import { transact, Workspace } from './store/workspace.ts';
import { reportUnexpected, type Tab } from './tab.ts';
import type { Placement, Ref } from './types.ts';
import { clone } from './values.ts';
import { viewOf } from './watch.ts';

/*
 * Operations on objects that need no host.
 */

/** Runs steps on objects in one transaction. */
export async function assemble<T>(
  tab: Tab,
  work: (assembly: Assembly, workspace: Workspace) => Promise<T>,
  options: WaitOptions,
): Promise<T> {
  const run = (workspace: Workspace): Promise<T> => work(new Assembly(workspace), workspace);
  return (await transact(tab, run, checkWait(options))).result;
}

/** Changes fields of the head. Creates the object if necessary. */
export function editHead(
  tab: Tab,
  ref: Ref,
  head: Partial<Head>,
  options: WaitOptions,
): Promise<void> {
  const edit = async (assembly: Assembly, workspace: Workspace): Promise<void> => {
    await assembly.create(ref);
    workspace.change(ref, { head });
  };
  return assemble(tab, edit, options);
}

const workspaces = new WeakMap<
  Transaction,
  { readonly workspace: Workspace; readonly calls: SerialQueue }
>();

/** Implements `Space.in`. All calls in one transaction share a workspace, and run one at a time. */
export function inTransaction(tab: Tab, tx: Transaction, ref: Ref): object {
  if (typeof tx?.partition !== 'function') {
    throw invalid(
      'the first argument of in must be a transaction, as in ring.transaction(tx => space.in(tx, ref).add(1))',
    );
  }
  if (isOfMethod(tx)) throw invalid('inside a method, use this.in(ref) instead of space.in');
  const { workspace, calls } = workspaces.get(tx) ?? {
    workspace: new Workspace(tab, tx),
    calls: new SerialQueue(),
  };
  workspaces.set(tx, { workspace, calls });
  const call = async (method: string, args: unknown[]): Promise<unknown> => {
    const invocation = { ref, method, args: packArguments(method, args).slots };
    return calls.take(() => runAndFlush(workspace, invocation));
  };
  return methodProxy(ref, tab.classes.get(ref.type), (method, args) =>
    tieTo(tx, call(method, args)),
  );
}

async function runAndFlush(workspace: Workspace, invocation: Invocation): Promise<unknown> {
  let outcome;
  try {
    outcome = await new Execution(workspace, true).run(invocation);
    if (outcome.type === 'returned') workspace.flush();
  } catch (error) {
    return workspace.tx.abort(error); // Some of the rows may have been written.
  }
  if (outcome.type === 'returned') return outcome.reply.value;
  if (outcome.hasWritten) workspace.tx.abort(outcome.error);
  throw outcome.error;
}

/** Implements `Space.inspect`. */
export async function inspect(tab: Tab, ref: Ref, options: WaitOptions): Promise<Inspection> {
  const wait = sharedDeadline(tab.environment, checkWait(options));
  // One after the other: a parallel read that waits in line would outlast the failure of the first.
  const found = await readObject(tab, ref, wait);
  const { count: backlog } = await readBacklog(tab.ring, ref, wait);
  const isDeleted = found.head?.status === 'deleted' || !reaches(ref, found.head);
  const { head, state } = isDeleted ? { head: null, state: null } : found;
  const rows = rowsOf(tab, ref, wait);
  const conflicts = await Promise.all(
    (head?.conflicts ?? []).map(async birth => (await rows.get(KEYS.conflict(birth))) ?? null),
  );
  const ownPlacement = (tab.classes.find(ref.type)?.Class.placement ?? 'stationary') as Placement;
  return {
    ...viewOf(tab, ref, { head, state }),
    ref: head && state ? { ...ref, birth: head.birth } : ref,
    isDeleted,
    oldestVersion: head?.oldestVersion ?? 0,
    placement: head?.placement ?? ownPlacement,
    isPinned: head?.isPinned ?? false,
    isFrozen: head !== null && isWaiting(head),
    alarmMs: head?.alarmMs ?? null,
    ports: clone(head?.ports ?? {}),
    parts: clone(head?.parts ?? {}),
    composites: clone(head?.composites ?? []),
    backlog,
    conflicts,
  };
}

/** Implements `Space.list`: merges the first names of all shards. */
export async function list(
  tab: Tab,
  type: string,
  options: ListOptions & { readonly prefix?: string },
): Promise<Ref[]> {
  const { after, ...page } = checkPage(options);
  const { prefix } = options;
  checks.optional('string', { prefix });
  // A line feed sorts after the tab that ends a name, and before every character of a longer name.
  const range = {
    ...page,
    ...(prefix && { prefix }),
    ...(after !== undefined && { from: `${after}\n` }),
  };
  const shards = Array.from({ length: SHARD_COUNT }, (_, shard) => PLACES.names(type, shard));
  // After the first failure, the other reads must not hold the caller's signal.
  const pages = await withSignals([page.signal], signal =>
    Promise.all(shards.map(shard => tab.ring.partition(shard).range({ ...range, signal }))),
  );
  const keys = pages.flatMap(({ entries }) => entries.map(([key]) => key));
  const names = new Set(keys.map(key => key.slice(0, key.indexOf('\t'))));
  return [...names]
    .sort(byCodePoints)
    .slice(0, page.limit)
    .map(name => ({ type, name }));
}

/** The order of UTF-8 bytes, which sort keys have. It differs from `<` above U+D7FF. */
function byCodePoints(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at += 1;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}

/** Renews a lease a few times in each period, until the signal fires. */
export async function renewLease(tab: Tab, ref: Ref, signal: AbortSignal): Promise<void> {
  const { environment, classes } = tab;
  let leaseMs = classes.find(ref.type)?.leaseMs ?? null;
  while (leaseMs !== null && !signal.aborted) {
    const renew = async (workspace: Workspace): Promise<number | null> => {
      const head = await workspace.open(byName(ref));
      await checkReaches(tab, ref, head);
      if (head?.status !== 'live' || head.leaseMs === null) return null;
      const touchedMs = tab.time.now();
      if (touchedMs - head.touchedMs > head.leaseMs / 4) {
        workspace.change(ref, { head: { touchedMs } });
      }
      return head.leaseMs;
    };
    try {
      leaseMs = (await transact(tab, renew, { signal })).result ?? leaseMs;
    } catch (error) {
      if (hasCode(error, 'deleted') || signal.aborted) return;
      reportUnexpected(tab, error);
    }
    await sleep(environment, Math.min(leaseMs / 4, 3_600_000), signal);
  }
}
