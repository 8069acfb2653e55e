import type { PeerId } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { invalid, toErrorData } from '../errors.ts';
import type { BatchCall, BatchRequest } from '../messages.ts';
import { KEYS, parseRow, PLACES, type Reply, type Slot } from '../rows.ts';
import { countReplies } from './caller-rows.ts';
import { Job, type Visit } from './turn.ts';

/** A batch ends early above this, so that its row stays small. The caller sends the rest again. */
const ROW_BYTES_MAX = 64 * 1024;

/** A later call with the same id should run, not repeat such an error. */
const PASSING_CODES = new Set<unknown>([
  'busy',
  'timeout',
  'outdated',
  'unreachable',
  'migration-failed',
]);

/** Runs the calls of a batch in order, each at most once. It may take several turns. */
export class BatchJob extends Job {
  readonly #batch: BatchRequest;

  constructor(batch: BatchRequest, from: PeerId, deadlineMs: number) {
    super(from, deadlineMs, batch.calls.length);
    this.#batch = batch;
  }

  async prefetch(visit: Visit): Promise<unknown> {
    if (!visit.turn.mayPrefetch()) return null;
    const row = await visit.callers.get(this.#batch);
    const done = typeof row === 'object' ? (row?.replies.length ?? 0) : 0;
    const ids = this.#batch.calls.slice(done).flatMap(({ id }) => (id === null ? [] : [id]));
    const rows = visit.workspace.tx.partition(PLACES.object(visit.ref));
    return Promise.all(ids.filter(() => visit.turn.mayPrefetch()).map(id => rows.get(KEYS.id(id))));
  }

  async step(visit: Visit): Promise<void> {
    const { session, number, birth, since, calls } = this.#batch;
    if (birth !== visit.head.birth || visit.head.status === 'deleted') {
      return visit.refuse(this, 'moved');
    }
    const found = await visit.callers.get(this.#batch);
    if (found === null && since < visit.head.floor) return visit.refuse(this, 'forgotten');
    if (typeof found === 'number' && found > number) return visit.refuse(this, 'forgotten');
    const row = typeof found === 'number' ? null : found;
    if (row?.isClosed) return visit.answer(this, { kind: 'done', replies: row.replies });

    const replies = [...(row?.replies ?? [])];
    const end = await this.#runCalls(visit, replies);
    if (end === 'later' && replies.length === (row?.replies.length ?? 0)) return;
    if (replies.length === 0) return visit.refuse(this, 'frozen');
    const isClosed = end !== 'later' || replies.length === calls.length;
    if (!visit.turn.items.some(({ job }) => job === this)) {
      visit.turn.items.push({ job: this, key: 'end' });
    }
    visit.turn.count(1, visit.callers.put(session, { number, replies, isClosed }));
    if (isClosed) visit.answer(this, { kind: 'done', replies });
  }

  async #runCalls(visit: Visit, replies: Reply[]): Promise<'later' | 'closed'> {
    let bytes = sizeOf(replies);
    for (const call of this.#batch.calls.slice(replies.length)) {
      if (bytes > ROW_BYTES_MAX || visit.head.status === 'deleted') break;
      const reply = await this.#replyTo(visit, call, replies);
      if (reply === 'later') return 'later';
      if (reply === 'frozen') break;
      replies.push(reply);
      visit.calls.push(this.from);
      bytes += sizeOf(reply);
    }
    return 'closed';
  }

  async #replyTo(
    visit: Visit,
    call: BatchCall,
    replies: readonly Reply[],
  ): Promise<Reply | 'later' | 'frozen'> {
    const { method, id } = call;
    if (id === null) return this.#run(visit, call, replies);
    if (!visit.turn.hasRoom) return 'later';
    const rows = visit.workspace.tx.partition(PLACES.object(visit.ref));
    const earlier = parseRow('id', await rows.get(KEYS.id(id)));
    if (earlier) {
      visit.turn.count(1, 0);
      if (!visit.admit(this, String(replies.length))) return 'later';
      if (earlier.method === method) return earlier.reply;
      return refused(`the id ${id} was already used for a call of ${earlier.method}`);
    }
    const reply = await this.#run(visit, call, replies);
    if (typeof reply === 'string') return reply;
    if (reply.error?.name === 'ObjectsError' && PASSING_CODES.has(reply.error.code)) return reply;
    const row = {
      method,
      reply,
      revision: visit.head.turn,
      atMs: visit.workspace.tab.time.now(),
    };
    rows.put(KEYS.id(id), row);
    visit.turn.count(1, 0);
    countReplies(visit.workspace, visit.ref, { ids: 1, bytes: sizeOf(row) });
    return reply;
  }

  /** Fills in the replies of earlier calls. A call whose argument has failed gets the same error. */
  async #run(
    visit: Visit,
    call: BatchCall,
    replies: readonly Reply[],
  ): Promise<Reply | 'later' | 'frozen'> {
    const key = String(replies.length);
    const args: (Slot & Reply)[] = call.args.map(one =>
      one.reply === undefined
        ? one
        : (replies[one.reply] ?? refused('an argument names a later call')),
    );
    const failed = args.find(({ error }) => error);
    if (failed) return visit.admit(this, key) ? failed : 'later';
    return visit.run(this, key, { ref: visit.ref, method: call.method, args });
  }
}

function refused(message: string): Reply {
  return { error: toErrorData(invalid(message)) };
}
