import { expect } from 'chai';
import { allow } from '../../../../src/services/access/gateway/index.ts';
import {
  collection,
  exportFile,
  sql,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { long } from '../../../support/scale.ts';
import { withRings } from '../../../support/world.ts';
import { delayReports } from '../late-reports.ts';
import { MODES, Site } from './site.ts';

/*
 * Goal: a read of many rows sees whole commits. Method: a peer keeps moving a cent between two collections, and one row
 * between the ends of an index, while the page of each mode reads.
 */

type Account = { id: number; cents: number; rank: number };

const COUNT = 400;

function open(store: PartitionStore, offline = false) {
  const indexes = { rank: ['rank'] } as const;
  return {
    accounts: collection<Account>(store, 'accounts', { indexes, offline }),
    till: collection<Account>(store, 'till', { offline }),
  };
}

for (const mode of MODES) {
  describe(`reads of ${mode.name}`, () => {
    // The cases of a peer and of an offline client cover both stores, and reads with and without a copy.
    const declare = mode.isClient === mode.offline ? it : long(it);
    declare('see all of a transaction or none of it', () =>
      Site.run(mode, async site => {
        const own = open(site.office);
        const rows = Array.from({ length: COUNT }, (_, id) => ({ id, cents: 0, rank: id }));
        await own.accounts.insertAll(rows);
        await own.till.insert({ id: 0, cents: 0, rank: 0 });
        await site.serve(Object.values(own).map(each => allow(each, { read: 'reader' })));
        const { accounts, till } = open(await site.load(), mode.offline);
        if (mode.offline) await Promise.all([accounts.localRows(), till.localRows()]);

        const writer = await site.join();
        const other = open(writer);
        const writing = new AbortController();
        let step = 0;
        const moves = (async () => {
          for (; !writing.signal.aborted; step++) {
            await writer.transaction(async tx => {
              await other.accounts.in(tx).update(0, { cents: step, rank: step % 2 ? -1 : COUNT });
              await other.accounts.in(tx).update(COUNT - 1, { cents: -step });
              await other.till.in(tx).update(0, { cents: step });
            });
          }
        })();

        const isDue = (round: number): boolean => round < 4 || step < 8;
        for (let round = 0; isDue(round); round++) {
          await site.sim.sleep(7 * (round % 5));
          expect(await accounts.where({}).orderBy('rank').all()).to.have.length(COUNT);
          const file = await exportFile(accounts, { format: 'jsonl' });
          const lines = (await site.sim.external(file.text())).trim().split('\n');
          const cents = lines.map(line => (JSON.parse(line) as Account).cents);
          expect(cents[0]! + cents.at(-1)!).to.equal(0);
          if (mode.isClient && !mode.offline) continue;
          const found = await sql`
            SELECT sum(a.cents) AS total, max(a.cents) - max(t.cents) AS gap
            FROM ${accounts} a JOIN ${till} t ON t.id = 0`;
          expect(found).to.deep.equal([{ total: 0, gap: 0 }]);
        }
        writing.abort();
        await moves;
      }),
    );
  });
}

describe('SQL on copies whose reports are late', () => {
  it('joins whole commits', () =>
    withRings({ count: 2 }, async ([writer, reader], sim) => {
      delayReports(reader);
      const [own, { accounts, till }] = [open(writer), open(reader)];
      for (const cents of [0, 1, 2]) {
        await writer.transaction(async tx => {
          for (const each of Object.values(own)) await each.in(tx).put({ id: 0, cents, rank: 0 });
        });
        for (let round = 0; round < 12; round++) {
          const found = await sql`
            SELECT a.cents - t.cents AS gap FROM ${accounts} a JOIN ${till} t ON t.id = a.id`;
          expect(found).to.deep.equal([{ gap: 0 }]);
          await sim.sleep(50);
        }
      }
    }));
});
