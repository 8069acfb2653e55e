import type { Environment } from '../../../index.ts';
import { FilesError } from '../errors.ts';
import type { Pins } from '../types.ts';
import type { RowTransaction } from './port.ts';
import { revived } from './record.ts';
import { checkLive, FileRows } from './rows.ts';

const NAME_BYTES_MAX = 512;

/** Pins as a part of this transaction. */
export function pinsIn(tx: RowTransaction, environment: Environment): Pins {
  return {
    async pin(id, name) {
      checkName(name);
      const rows = new FileRows(tx, id);
      // A drop writes the record and reads the pins. So it conflicts with this transaction, and only one commits.
      const record = checkLive(id, await rows.currentRecord(environment.wallMs()));
      if (record.releasedAt !== null) rows.putRecord(revived(record));
      rows.putPin(name);
    },
    async unpin(id, name) {
      checkName(name);
      new FileRows(tx, id).deletePin(name);
    },
  };
}

function checkName(name: unknown): void {
  const size = typeof name === 'string' ? new TextEncoder().encode(name).length : null;
  if (size !== null && size >= 1 && size <= NAME_BYTES_MAX) return;
  const given = size === null ? typeof name : `${size} bytes`;
  const text = `the name of a pin must be a string of 1 to ${NAME_BYTES_MAX} bytes, got ${given}`;
  throw new FilesError('invalid-argument', text);
}
