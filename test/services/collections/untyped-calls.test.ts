import { expect } from 'chai';
import * as v from 'valibot';
import * as z from 'zod';
import * as z3 from 'zod/v3';
import { collection, type Collection } from '../../../src/services/collections/index.ts';
import { restoredStubs } from '../../support/stubs.ts';
import { inVirtualTime } from './labs.ts';
import { MemoryStore } from './memory-store.ts';

type Rows = Collection<Record<string, unknown>>;

const fields = { id: v.number(), day: v.number(), place: v.optional(v.unknown()) };
const zodFields = { id: z.number(), day: z.number() };
const zod3Fields = { id: z3.number(), day: z3.number() };

describe('a call that only the types refuse', () => {
  const stubs = restoredStubs();

  /** Makes the calls twice, and returns the warnings. */
  async function warningsOf(
    row: unknown,
    calls: (rows: Rows, store: MemoryStore) => unknown,
  ): Promise<string[]> {
    const warnings: string[] = [];
    stubs.replace(console, 'warn', (text: string) => void warnings.push(text));
    await inVirtualTime(async () => {
      const store = new MemoryStore();
      const rows: Rows = collection(store, 'bills', {
        row: row as never,
        indexes: { byDay: ['day'] },
      });
      await rows.insertAll([1, 2].map(id => ({ id, day: id })));
      await calls(rows, store);
      await calls(rows, store);
    });
    return warnings;
  }

  it("sorts in the direction 'desc' or 'asc'", async () => {
    const warnings = await warningsOf(v.object(fields), async (rows, store) => {
      const firsts = [
        await rows.where({}).orderBy('day', 'desc').first(),
        await rows
          .where({})
          .orderBy('day', 'ASC' as never)
          .first(),
        await store.transaction(tx => rows.in(tx).where({}).orderBy('day', 'desc').first()),
      ];
      expect(firsts.map(row => row?.['id'])).to.deep.equal([2, 1, 2]);
    });
    expect(warnings).to.deep.equal([]);
  });

  it('refuses another second argument of orderBy', async () => {
    for (const options of ['id', true, { direction: 'desc' }]) {
      await warningsOf(undefined, rows => {
        expect(() => rows.where({}).orderBy('day', options as never)).to.throw('{ reverse: true }');
      });
    }
  });

  it('warns once of a path, with and without a validator', async () => {
    for (const row of [v.object(fields), undefined]) {
      const warnings = await warningsOf(row, async rows => {
        await rows.update(1, { 'place.city': 'Oslo' });
        rows.where({ 'place.city': 'Oslo' });
      });
      expect(warnings).to.have.length(2);
      expect(warnings[0]).to.include('write { place: { ...row.place, … } }');
      expect(warnings[1]).to.include('only top-level fields');
    }
  });

  const typos = async (rows: Rows, store: MemoryStore): Promise<void> => {
    rows.where({ dya: 1 }).orderBy(['folded(nmae)', 'day']);
    await store.transaction(tx => rows.in(tx).update(1, { dya: 1, gone: undefined }));
  };

  it('warns once of each field that the validator lacks', async () => {
    for (const row of [v.object(fields), z.object(zodFields), z3.object(zod3Fields)]) {
      const warnings = await warningsOf(row, typos);
      expect(
        warnings.map(text => /(query|patch).*"(\w+)".*only id, day/.exec(text)?.slice(1).join()),
      ).to.deep.equal(['query,dya', 'query,nmae', 'patch,dya']);
    }
  });

  it('does not warn of a field that rows may have', async () => {
    const derived = v.pipe(
      v.object(fields),
      v.transform(row => ({ ...row, dya: 1 })),
    );
    for (const row of [
      undefined,
      v.looseObject(fields),
      z.looseObject(zodFields),
      z3.object(zod3Fields).passthrough(),
      derived,
    ]) {
      expect(await warningsOf(row, typos)).to.deep.equal([]);
    }
  });
});
