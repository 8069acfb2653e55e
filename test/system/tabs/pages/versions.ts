import * as v from 'valibot';
import {
  collection,
  type Collection,
  type StandardSchema,
} from '../../../../src/services/collections/index.ts';
import { Tabring } from '../../../../src/index.ts';

type Bill = { id: number; euros: number; memo?: string; folder?: string };

declare global {
  interface Window {
    bills: Collection<Bill> | undefined;
    /** Returns the message that the write is refused with. */
    writeOutsideTransaction: (() => Promise<string>) | undefined;
  }
}

const ring = await Tabring.join({ network: 'versions', store: 'memory' });
const isLater = new URLSearchParams(location.search).get('version') === '2';
const shared = {
  id: v.number(),
  euros: v.pipe(
    v.number(),
    v.transform(euros => euros * 100),
  ),
};
const row = isLater
  ? v.object({ ...shared, folder: v.optional(v.string(), 'inbox') })
  : v.object({ ...shared, memo: v.string() });
const bills = collection(ring, 'bills', {
  row: row as StandardSchema<Bill>,
  indexes: isLater ? { folder: ['folder'] } : {},
});

window.writeOutsideTransaction = () =>
  ring
    .transaction(async tx => {
      await bills.in(tx).get(1);
      await bills.update(1, { folder: 'outside' });
      return 'written';
    })
    .catch(String);
window.bills = bills;
