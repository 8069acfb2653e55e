import { expect } from 'chai';
import fc from 'fast-check';
import type { Change, StoreTable } from '../../../src/kernel/machine.ts';
import { emptyRecord, Journal, JOURNAL, type Entry } from '../../../src/runtime/store/journal.ts';
import { seal, unseal } from '../../../src/runtime/store/sealed-record.ts';

/** What lies on the disk: changed by whole transactions, or not at all. */
class Disk {
  readonly tables = new Map<string, Entry>();
  readonly journal = new Map<number, unknown>();
  /** Requests of the last transaction. */
  requestCount = 0;

  write(journal: Journal, changes: readonly Change[]): void {
    const requests = journal.write(changes);
    this.requestCount = requests.length;
    for (const request of requests) {
      const { table } = request;
      if (request.type === 'add') expect(this.journal.has(request.key)).to.equal(false);
      if (request.type === 'cut') {
        for (const key of this.journal.keys()) {
          if (key >= request.from && key <= request.upTo) this.journal.delete(key);
        }
      } else if (request.type === 'delete') this.tables.delete(`${table} ${request.key}`);
      else if (table === JOURNAL) this.journal.set(Number(request.key), request.value);
      else {
        const { key, value } = request;
        this.tables.set(`${table} ${key}`, { table: table as StoreTable, key, value });
      }
    }
  }

  open(bytesMax?: number): { journal: Journal; content: Map<string, unknown> } {
    // As in a real store, taking over adds an empty record, unless the store is new.
    const number = this.journal.size > 0 ? Math.max(...this.journal.keys()) + 1 : 0;
    if (number > 0) this.journal.set(number, emptyRecord(number));
    const journal = new Journal(number, bytesMax);
    const { entries, damaged } = journal.read([...this.tables.values()], [...this.journal]);
    expect(damaged).to.deep.equal([]);
    const content = new Map<string, unknown>();
    for (const { table, key, value } of entries) {
      content.set(`${table} ${String(key)}`, unseal(table, String(key), value)?.value);
    }
    return { journal, content };
  }
}

const change = fc.record({
  table: fc.constantFrom<StoreTable>('items', 'transactions', 'cells', 'meta'),
  key: fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f'),
  /** Zero is a deletion; some are larger than the journal takes. */
  size: fc.constantFrom(0, 1, 5, 40, 20_000),
});

describe('the journal of a store', () => {
  it('gives back what was written last, whenever the store is opened again', () => {
    fc.assert(
      fc.property(
        fc.array(
          fc.record({ changes: fc.array(change, { maxLength: 6 }), isReopened: fc.boolean() }),
          {
            maxLength: 40,
          },
        ),
        fc.constantFrom(1, 300, 3_000, undefined),
        (steps, bytesMax) => {
          const disk = new Disk();
          const expected = new Map<string, unknown>();
          let { journal } = disk.open(bytesMax);
          let count = 0;
          for (const { changes, isReopened } of steps) {
            const sealed = changes.map(({ table, key, size }): Change => {
              const value = size === 0 ? undefined : `${++count}${'x'.repeat(size)}`;
              if (value === undefined) expected.delete(`${table} ${key}`);
              else expected.set(`${table} ${key}`, value);
              const bytes =
                value === undefined ? undefined : (seal(table, key, value) ?? undefined);
              return { table, key, value: bytes };
            });
            disk.write(journal, sealed);
            if (!isReopened) continue;
            const opened = disk.open(bytesMax);
            expect(opened.content).to.deep.equal(expected);
            ({ journal } = opened);
          }
          expect(disk.open().content).to.deep.equal(expected);
        },
      ),
      { seed: 4, numRuns: 300 },
    );
  });

  it('has a next number for whoever takes the store over, whatever became of its records', () => {
    const disk = new Disk();
    const { journal } = disk.open(1);
    for (let i = 1; i <= 20; i++) {
      disk.write(journal, [{ table: 'items', key: 'a', value: seal('items', 'a', i)! }]);
      expect(Math.max(...disk.journal.keys()), 'the last one').to.equal(i);
    }
    expect(disk.journal.size).to.equal(1);
  });

  it('needs one request for a write of many records, and stays small', () => {
    const disk = new Disk();
    const { journal } = disk.open(10_000);
    let requestCount = 0;
    for (let i = 0; i < 2_000; i++) {
      const name = `part ${i}`;
      const item = {
        table: 'items',
        key: `k${i % 20}`,
        value: seal('items', `k${i % 20}`, i)!,
      } as const;
      disk.write(journal, [
        { table: 'transactions', key: name, value: seal('transactions', name, i)! },
      ]);
      requestCount += disk.requestCount;
      disk.write(journal, [item, { table: 'transactions', key: name, value: undefined }]);
      requestCount += disk.requestCount;
      expect(disk.journal.size).to.be.below(400);
    }
    expect(requestCount / 4_000, 'requests a write').to.be.below(1.2);
    expect(disk.tables.size, 'what has ended was never in its table').to.be.at.most(21);
  });
});
