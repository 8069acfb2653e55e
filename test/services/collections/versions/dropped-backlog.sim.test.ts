import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { withRings } from '../../../support/world.ts';

const row = v.object({ id: v.number(), cents: v.number() });
type Price = v.InferOutput<typeof row>;

/** It moves each row of version 0 to another place in the index. */
const upgrade = (old: Price): Price => ({ ...old, cents: (old.cents % 1_000) + 1_000 });

const open = (ring: Tabring, version: number) =>
  collection(ring, 'prices', {
    row,
    indexes: { byCents: ['cents'] },
    ...(version > 0 && { version, upgrade }),
  });

describe('a page that is three versions behind', () => {
  for (const moment of ['before', 'during'] as const) {
    it(`finds the rows of an older page if the latest version arrives ${moment} its query`, () =>
      withRings({ count: 3 }, async ([oldest, old, latest], sim) => {
        const writer = open(oldest, 0);
        await writer.insert({ id: -1, cents: 0 });
        const reader = open(old, 1);
        await reader.ready();
        const deploy = async (version: number): Promise<void> => {
          const page = open(latest, version);
          await page.ready();
          await page.close();
        };
        for (const version of moment === 'before' ? [2, 3, 4] : [2, 3]) await deploy(version);
        await writer.insertAll(Array.from({ length: 70 }, (_, id) => ({ id, cents: id })));

        const upgraded = { cents: { from: 1_000 } };
        const deploying = moment === 'during' && deploy(4);
        await sim.sleep(20);
        expect(await reader.where(upgraded).all()).to.have.length(71);
        expect(await old.transaction(tx => reader.in(tx).where(upgraded).count())).to.equal(71);
        await deploying;
      }));
  }
});
