import assert from 'node:assert/strict';
import { expect } from 'chai';
import * as fc from 'fast-check';
import type { Change, StoreTable } from '../../src/core/kernel/machine.ts';
import type { Value } from '../../src/core/kernel/value.ts';
import { decodeBlock, encodeBlock, type BlockRow } from '../../src/runtime/store/blocks.ts';
import { LAYOUT, type Layout } from '../../src/runtime/store/journal.ts';
import type { Loaded } from '../../src/runtime/store/load-records.ts';
import { seal, unseal } from '../../src/runtime/store/sealed-record.ts';
import { Random } from '../../src/simulation/index.ts';
import { SimulatedBlocks } from '../../src/simulation/world/simulated-blocks.ts';

const SMALL: Layout = { journalBytes: 300, blockBytes: 100, largeBytes: 30 };
const CELLS: Change = { table: 'cells', key: '0', value: 0 };

const valueOf = (count: number, size = 4): Value => ({ count, value: new Uint8Array(size) });
const item = (key: string, value: Value | undefined): Change => ({ table: 'items', key, value });
const keysOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `key ${i}`);

function contentOf({ records }: Loaded): Map<string, Value> {
  return new Map(records.map(({ table, key, value }) => [`${table} ${key}`, value]));
}

/** A store whose items are all in blocks. */
function compacted(keys: readonly string[], layout = SMALL, size = 4): SimulatedBlocks {
  const disk = new SimulatedBlocks(layout);
  disk.write(keys.map(key => item(key, valueOf(1, size))));
  disk.compact();
  return disk;
}

function flip(bytes: Uint8Array | undefined, at: number): void {
  bytes![at < 0 ? bytes!.length + at : at]! ^= 1;
}

describe('a block', () => {
  const rows = fc
    .uniqueArray(fc.tuple(fc.string({ unit: 'binary' }), fc.integer()), {
      selector: ([key]) => key,
    })
    .map(pairs => pairs.map(([key, value]): BlockRow => [key, seal('items', key, value)!]));

  it('is read as it was written, and only under its own number', async () => {
    const property = fc.property(rows, fc.nat(), (written, number) => {
      const block = encodeBlock(number, written);
      expect(decodeBlock(number, block)).to.deep.equal(written);
      expect(decodeBlock(number + 1, block)).to.equal(null);
    });
    await fc.assert(property, { seed: 1, numRuns: 200 });
  });

  it('shows any damage, and never yields another value or loses a key in silence', async () => {
    const harm = fc.record({
      at: fc.nat(),
      bits: fc.integer({ min: 1, max: 255 }),
      isCut: fc.boolean(),
    });
    const property = fc.property(rows, harm, (written, { at, bits, isCut }) => {
      const whole = encodeBlock(7, written);
      const block = isCut ? whole.slice(0, at % whole.length) : whole;
      if (!isCut) block[at % block.length]! ^= bits;
      const read = decodeBlock(7, block);
      if (!read) return;
      expect(read.map(([key]) => key)).to.deep.equal(written.map(([key]) => key));
      const valid = read.filter(([key, sealed]) => unseal('items', key, sealed));
      expect(valid.length).to.be.below(written.length);
      expect(written).to.include.deep.members(valid);
    });
    await fc.assert(property, { seed: 2, numRuns: 500 });
  });

  it('is refused if it is anything else', async () => {
    const property = fc.property(fc.oneof(fc.uint8Array(), fc.anything()), stored => {
      expect(decodeBlock(1, stored)).to.equal(null);
    });
    await fc.assert(property, { seed: 3, numRuns: 300 });
  });
});

describe('the journal and the blocks of a store', () => {
  const change = fc.record({
    table: fc.constantFrom<StoreTable>('items', 'items', 'items', 'transactions', 'cells', 'meta'),
    key: fc.constantFrom(...keysOf(14)),
    /** Zero is a deletion. Some are large, and the last is too large for a block although it has no head. */
    size: fc.constantFrom(0, 0, 0, 1, 5, 5, 20, 20, 40, 40, 40, -25_000),
  });
  const step = fc.record({
    changes: fc.array(change, { maxLength: 8 }),
    next: fc.constantFrom('go on', 'go on', 'go on', 'compact', 'open'),
  });

  it('hold what was written last after every transaction, from a store of the former version on', async () => {
    const former = fc.array(change, { maxLength: 12 });
    const steps = fc.array(step, { maxLength: 30, size: 'max' });
    const property = fc.property(
      former,
      steps,
      fc.constantFrom(1, 300, 3_000),
      (old, all, bytes) => {
        const disk = new SimulatedBlocks({ ...SMALL, journalBytes: bytes });
        const expected = new Map<string, Value>();
        let count = 0;
        const make = ({ table, key, size }: (typeof old)[number]): Change => {
          const value =
            size < 0 ? 'x'.repeat(-size) : size === 0 ? undefined : valueOf(++count, size);
          if (value === undefined) expected.delete(`${table} ${key}`);
          else expected.set(`${table} ${key}`, value);
          return { table, key, value };
        };
        for (const { table, key, value } of old.filter(({ size }) => size !== 0).map(make)) {
          disk.table(table).set(key, seal(table, key, value)!);
        }
        disk.open();
        for (const { changes, next } of all) {
          disk.write(changes.map(make));
          if (next === 'compact') disk.compact();
          if (next === 'open') expect(disk.open().records).to.have.length(expected.size);
          const loaded = disk.read();
          expect(loaded.damaged).to.deep.equal([]);
          expect(loaded.records).to.have.length(expected.size);
          assert.deepEqual(contentOf(loaded), expected);
        }
        disk.write(
          [...expected.keys()].map(place => {
            const [table, ...key] = place.split(' ');
            return { table: table as StoreTable, key: key.join(' '), value: undefined };
          }),
        );
        for (let i = 0; i < 2; i++) disk.compact();
        const left = (['items', 'blocks', 'transactions'] as const).map(
          name => disk.table(name).size,
        );
        expect(left, 'records after all was deleted').to.deep.equal([0, 0, 0]);
      },
    );
    await fc.assert(property, { seed: 4, numRuns: 60 });
  });

  it('have a next number for the page that takes the store over', () => {
    const disk = new SimulatedBlocks({ ...SMALL, journalBytes: 1 });
    for (let i = 1; i <= 20; i++) {
      disk.write([item('a', i)]);
      expect([...disk.table('journal').keys()].at(-1)).to.equal(i);
      expect(disk.table('journal').size).to.be.below(4);
    }
  });

  it('need about one request for a write, and none for a transaction that ends soon', () => {
    const disk = new SimulatedBlocks({ ...LAYOUT, journalBytes: 10_000 });
    let requestCount = 0;
    for (let i = 0; i < 2_000; i++) {
      const part = { table: 'transactions', key: `part ${i}` } as const;
      requestCount += disk.write([{ ...part, value: i }]).length;
      requestCount += disk.write([item(`k${i % 20}`, i), { ...part, value: undefined }]).length;
      expect(disk.table('journal').size).to.be.below(400);
    }
    expect(requestCount / 4_000, 'requests a write').to.be.below(1.05);
    expect(disk.table('blocks').size).to.equal(1);
  });

  it('write bytes in proportion to the job, for new keys and for random updates', () => {
    const written = (count: number): number => {
      const disk = new SimulatedBlocks({
        journalBytes: 20_000,
        blockBytes: 2_000,
        largeBytes: 100,
      });
      const [keys, random] = [keysOf(count), new Random(1)];
      let bytes = 0;
      for (let at = 0; at < 4 * count; at += 20) {
        const some = at < count ? keys.slice(at, at + 20) : random.sample(keys, 20);
        for (const request of disk.write(some.map(key => item(key, valueOf(at, 50))))) {
          if ('value' in request) bytes += request.value.length;
        }
      }
      expect(disk.table('blocks').size, 'blocks').to.be.below(count / 20);
      return bytes;
    };
    expect(written(5_000) / written(500)).to.be.below(12);
  });

  it('take over the table and the journal of the former version, and empty both', () => {
    const disk = new SimulatedBlocks(SMALL);
    const sealed = (key: string, count: number, size?: number) =>
      seal('items', key, valueOf(count, size))!;
    for (const key of ['kept', 'changed', 'deleted']) disk.table('items').set(key, sealed(key, 1));
    disk.table('items').set('large', sealed('large', 2, 40));
    const rows = [
      [0, 'changed', sealed('changed', 2)],
      [0, 'deleted', null],
      [0, 'large', sealed('large', 1)],
      [0, 'large', true],
    ];
    disk.table('journal').set(1, seal('journal', '1', rows)!);
    for (let round = 0; round < 2; round++) {
      expect(Object.fromEntries(contentOf(disk.open()))).to.deep.equal({
        'items kept': valueOf(1),
        'items changed': valueOf(2),
        'items large': { count: 2, value: 40 },
      });
      disk.compact();
      expect([...disk.table('items').keys()]).to.deep.equal(['large']);
    }
  });

  it('delete the record of a large transaction as soon as it shrinks or ends', () => {
    const disk = new SimulatedBlocks(LAYOUT);
    const part = { table: 'transactions', key: 'part' } as const;
    for (const value of ['decided', undefined]) {
      disk.write([{ ...part, value: new Uint8Array(300_000) }]);
      expect(disk.table('transactions').size).to.equal(1);
      disk.write([{ ...part, value }]);
      expect(disk.table('transactions').size).to.equal(0);
      expect(contentOf(disk.open()).get('transactions part')).to.equal(value);
    }
  });

  it('sort the items of a block', () => {
    const disk = compacted(['c', 'a', 'd', 'b'], LAYOUT);
    const [[number, block] = []] = disk.table('blocks');
    expect(
      decodeBlock(Number(number), block)
        ?.map(([key]) => key)
        .join(''),
    ).to.equal('abcd');
  });

  it('return the head of a large item without reading it', () => {
    const disk = compacted(['a'], SMALL, 31);
    flip(disk.table('items').get('a'), -1);
    expect(contentOf(disk.open()).get('items a')).to.deep.equal({ count: 1, value: 31 });
    expect(disk.readItem('a')).to.equal(undefined);
    expect(disk.open('check').damaged).to.deep.equal([{ table: 'items', key: 'a' }]);
    disk.table('items').delete('a');
    expect(disk.open().damaged).to.deep.equal([{ table: 'items', key: 'a' }]);
  });

  it('name a damaged item of a block until it is replaced, also when the block is rewritten', () => {
    const disk = compacted(['a', 'b', 'c'], LAYOUT);
    flip([...disk.table('blocks').values()][0], -1);
    for (const key of ['a', 'c']) {
      expect(disk.open().damaged).to.deep.equal([{ table: 'items', key: 'c' }]);
      disk.write([item(key, 2), CELLS]);
      disk.compact();
    }
    expect(disk.open().damaged).to.deep.equal([]);
  });

  for (const name of ['blocks', 'journal'] as const) {
    it(`report the lost keys of a record of the ${name} until cells are written`, () => {
      const disk = compacted(keysOf(20));
      disk.write([item('key 0', 2)]);
      flip([...disk.table(name).values()].at(-1), 6);
      for (const change of [item('new', 1), { ...CELLS, table: 'meta' } as const, CELLS]) {
        expect(disk.open().damaged).to.deep.include({ table: 'items', key: null });
        disk.write([change]);
        disk.compact();
      }
      expect(disk.open().damaged).to.deep.equal([]);
    });
  }

  it('uncover no older version when a block is lost', () => {
    const disk = compacted(keysOf(20));
    disk.write(keysOf(20).map(key => item(key, 2)));
    disk.compact();
    flip([...disk.table('blocks').values()].at(-1), 6);
    const { records } = disk.open();
    expect(records.length).to.be.within(1, 19);
    expect(records.filter(({ value }) => value !== 2)).to.deep.equal([]);
  });

  it('trust no head after a record of the journal is lost', () => {
    const disk = compacted(['a'], SMALL, 40);
    disk.write([item('a', valueOf(2, 50))]);
    flip([...disk.table('journal').values()].at(-1), 6);
    expect(contentOf(disk.open()).get('items a')).to.deep.equal({ count: 2, value: 50 });
  });
});
