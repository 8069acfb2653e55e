import type { Environment } from '../../../index.ts';
import { checks } from '../errors.ts';
import type { Pins } from '../types.ts';
import type { RowTransaction } from './port.ts';
import { revived } from './record.ts';
import { checkLive, FileRows } from './rows.ts';

const NAME_BYTES_MAX = 512;

/** Pins as a part of this transaction. */
export function pinsIn(tx: RowTransaction, environment: Environment): Pins {
  return {
    async pin(id, name) {
      checks.text('the name of a pin', name, NAME_BYTES_MAX);
      const rows = new FileRows(tx, id);
      // A drop writes the record and reads the pins. So it conflicts with this transaction, and only one commits.
      const record = checkLive(id, await rows.currentRecord(environment.wallMs()));
      if (record.releasedAt !== null) rows.putRecord(revived(record));
      rows.putPin(name);
    },
    async unpin(id, name) {
      checks.text('the name of a pin', name, NAME_BYTES_MAX);
      new FileRows(tx, id).deletePin(name);
    },
  };
}
