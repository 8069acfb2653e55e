import { OWN_USE } from '../../../kit/own-use.ts';
import { checks } from '../errors.ts';
import type { Pins } from '../types.ts';
import { endHold, holdToTake } from './holds.ts';
import type { Context, RowTransaction } from './port.ts';
import { revived, stamped } from './record.ts';
import { checkLive, FileRows } from './rows.ts';

const NAME_BYTES_MAX = 512;

export function checkPinName(name: unknown): string {
  return checks.text('the name of a pin', name, NAME_BYTES_MAX);
}

/** Pins as a part of this transaction. `ring` stands for the tab, whose adds `noteAdd` remembers. */
export function pinsIn(tx: RowTransaction, context: Context, ring: object): Pins {
  const { port, timing } = context;
  return {
    async pin(id, name, options = {}) {
      checkPinName(name);
      const { temporary = false } = checks.object('options', options);
      checks.optional('boolean', { temporary });
      const rows = new FileRows(tx, id);
      // A drop writes the record and reads the pins. So it conflicts with this transaction, and only one commits.
      const [stored, untilMs] = await Promise.all([rows.currentRecord(), rows.endOfPin(name)]);
      const record = checkLive(id, stored);

      // A temporary pin of this name is the use that this pin continues.
      const takesOver = !temporary && untilMs === null && !(OWN_USE in options);
      const hold = takesOver ? holdToTake(ring, id, record) : undefined;
      let next = temporary ? stamped(record, context) : record;
      if (hold !== undefined) next = endHold(rows, next, hold);

      if (next !== record || record.releasedAt !== null) rows.putRecord(revived(next));
      if (temporary) await rows.pinUntil(port.time.now() + timing.addedMs, name);
      else rows.putPin(name);
    },
    async unpin(id, name) {
      new FileRows(tx, id).deletePin(checkPinName(name));
    },
  };
}
