import { sizeOf } from '../../../kit/value-size.ts';
import { countReplies, putCallerRow } from '../host/caller-rows.ts';
import { KEYS, parseRow, PLACES, type Reply } from '../rows.ts';
import { transact, type Workspace } from '../store/workspace.ts';
import type { Tab } from '../tab.ts';
import type { Ref } from '../types.ts';

/** Identifies a batch that was sent. */
export interface Sent {
  readonly session: string;
  readonly number: number;
  readonly origin: string;
  readonly birth: string;
  readonly since: number;
}

/** What a commit has found out about a batch. */
export interface Finding {
  /** The replies of the calls that ran. The others never will. Null if the ring has forgotten. */
  readonly replies: readonly Reply[] | null;
  /** Its birth was deleted. */
  readonly isDeleted: boolean;
}

/** Finds a batch, or cancels what is left of it. Needs no host. */
export async function settle(tab: Tab, ref: Ref, batch: Sent): Promise<Finding> {
  const { session, number, origin, birth, since } = batch;
  const work = async (workspace: Workspace): Promise<Finding> => {
    const rows = workspace.tx.partition(PLACES.object(ref));
    const row = parseRow('caller', await rows.get(KEYS.caller(session)));
    const own = row?.number === number ? row : null;
    if (own?.isClosed && own.replies.length > 0) return { replies: own.replies, isDeleted: false };
    const head = await workspace.open(ref);
    if (head?.origin !== origin) return { replies: null, isDeleted: false };
    const isDeleted = head.birth !== birth || head.status === 'deleted';
    if (!row && since < head.floor) return { replies: null, isDeleted };
    const replies = own?.replies ?? [];
    if (!isDeleted && !own?.isClosed) {
      const written = putCallerRow(workspace, ref, session, { number, replies, isClosed: true });
      if (!row) countReplies(workspace, ref, { callers: 1, bytes: sizeOf(written) });
    }
    return { replies, isDeleted };
  };
  return (await transact(tab, work, { timeoutMs: 5_000 })).result;
}
