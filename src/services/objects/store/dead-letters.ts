import { randomName } from '../../../kit/claims/index.ts';
import { asService, reportOutsideWrite } from '../../../kit/transactions.ts';
import { trackWrite } from '../../../kit/writes.ts';
import type { Transaction } from '../../../index.ts';
import { checkPage, checkWait } from '../arguments.ts';
import type { ErrorData } from '../errors.ts';
import { checkName } from '../refs.ts';
import { padded, parseRow, PLACES, segmentId, type DeadRow, type Post } from '../rows.ts';
import type { DeadLetters, WaitOptions } from '../space-types.ts';
import { checkOpen, checkWritable, type Tab } from '../tab.ts';
import type { Ref } from '../types.ts';
import { writeSegment } from './write-object.ts';

/** Stores a post or an alarm that has failed. */
export function bury(
  { environment, time }: Tab,
  tx: Transaction,
  letter: { ref: Ref; post: Post; error: ErrorData },
): void {
  const { ref, post, error } = letter;
  const atMs = time.now();
  const row: DeadRow = { name: ref.name, post, error, atMs };
  tx.partition(PLACES.dead(ref.type)).put(`${padded(atMs)}-${randomName(environment)}`, row);
}

/** Implements `Space.deadLetters`. */
export function deadLetters(tab: Tab, type: string): DeadLetters {
  const { ring, environment } = tab;
  const remove = async (id: string, options: WaitOptions, isRetried: boolean): Promise<boolean> => {
    reportOutsideWrite(`deadLetters.${isRetried ? 'retry' : 'discard'}`);
    checkName(id, 'id');
    checkOpen(tab);
    checkWritable(tab);
    return trackWrite(
      ring,
      asService(ring).transaction(async tx => {
        const row = parseRow('dead', await tx.partition(PLACES.dead(type)).get(id));
        if (!row) return false;
        tx.partition(PLACES.dead(type)).delete(id);
        // A sender of its own: the posts that followed it have not waited.
        const segment = segmentId(`${randomName(environment)}@${ring.lineage.id}`, 0, 0);
        if (isRetried) {
          writeSegment(tx, { type, name: row.name }, segment, [{ ...row.post, bind: null }]);
        }
        return true;
      }, checkWait(options)),
    );
  };
  return {
    async list(options = {}) {
      checkOpen(tab);
      const { entries } = await ring.partition(PLACES.dead(type)).range(checkPage(options));
      return entries.map(([id, value]) => {
        const { name, post, error, atMs } = parseRow('dead', value) as DeadRow;
        const target = { type, name, ...(post.birth !== null && { birth: post.birth }) };
        return {
          id,
          target,
          method: post.method,
          args: post.args.map(slot => slot.value),
          error,
          atMs,
        };
      });
    },
    retry: (id, options = {}) => remove(id, options, true),
    discard: (id, options = {}) => remove(id, options, false),
  };
}
