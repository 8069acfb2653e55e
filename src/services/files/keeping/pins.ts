import { checks } from '../errors.ts';
import type { Pins } from '../types.ts';
import type { Context, RowTransaction } from './port.ts';
import { revived, stamped } from './record.ts';
import { checkLive, FileRows } from './rows.ts';

const NAME_BYTES_MAX = 512;

export function checkPinName(name: unknown): string {
  return checks.text('the name of a pin', name, NAME_BYTES_MAX);
}

/** Pins as a part of this transaction. */
export function pinsIn(tx: RowTransaction, context: Context): Pins {
  const { port, timing } = context;
  return {
    async pin(id, name, options = {}) {
      checkPinName(name);
      const { temporary = false } = checks.object('options', options);
      checks.optional('boolean', { temporary });
      const rows = new FileRows(tx, id);
      // A drop writes the record and reads the pins. So it conflicts with this transaction, and only one commits.
      const record = checkLive(id, await rows.currentRecord());
      const next = temporary ? stamped(record, context) : record;
      if (next !== record || record.releasedAt !== null) rows.putRecord(revived(next));
      if (temporary) await rows.pinUntil(port.time.now() + timing.addedMs, name);
      else rows.putPin(name);
    },
    async unpin(id, name) {
      new FileRows(tx, id).deletePin(checkPinName(name));
    },
  };
}
