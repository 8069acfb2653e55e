import { expect } from 'chai';
import { drive } from '../../../src/apps/drive/index.ts';
import { mergeRows, placed, ROOT, type Row } from '../../../src/apps/drive/rows.ts';
import { Tree } from '../../../src/apps/drive/tree.ts';
import { listConflict } from '../../../src/kit/conflicts.ts';
import { Collection } from '../../../src/services/collections/collection.ts';
import { rowKey } from '../../../src/services/collections/model/index-entry.ts';
import { until } from '../../services/queues/world.ts';
import { FORKING } from '../../support/world.ts';
import { withDrives } from './world.ts';

function placeless(...times: number[]): Row {
  const versions = times.map(at => ({ version: `${at}`, file: `${at}`, size: 1, modifiedAt: at }));
  return { id: 'id', parent: ROOT, name: 'a.txt', versions };
}

describe('a file that has lost its place in a merge', () => {
  it('gets the versions of a further merge, and does not claim that place again', () => {
    const [mine, base] = [placeless(3, 1), placeless(1)].map(row => placed(row, ROOT, 'a.txt'));
    expect(mergeRows({ mine: mine!, theirs: placeless(2, 1), base })).to.eql(placeless(3, 2, 1));
  });

  it('keeps a conflict that is listed while the file gets its new name', async () => {
    const { prototype } = Collection;
    // oxlint-disable-next-line typescript/unbound-method -- It is applied to its object.
    const { conflicts } = prototype;
    await withDrives(
      1,
      async ([old], { simulation, open }) => {
        const { ring } = old.files;
        simulation.partition([[ring.id], []]);
        const young = drive(await open(), 'team');
        await old.write('a.txt', 'old');
        const { id } = await young.write('a.txt', 'young');
        await young.close();
        const { rows } = new Tree(old.files, 'team');
        // A further merge arrives just after the upkeep has read the list.
        prototype.conflicts = async function (options) {
          prototype.conflicts = conflicts;
          const found = await conflicts.call(this, options);
          const kept = await rows.get(id);
          const subject = { kind: 'row', key: rowKey(id), collection: rows.name, id } as const;
          await ring.transaction(async tx =>
            listConflict(tx, subject, { kept, other: placeless(3) }),
          );
          return found;
        };
        simulation.heal();
        await young.files.ring.merge(ring.snapshot().self!);
        const lineages = ring.partition('tabring/drive-lineages/team');
        await until(simulation, async () => (await old.stat('a (2).txt')) !== undefined);
        await until(simulation, async () => (await lineages.size()).rows === 1);
        expect((await ring.conflicts()).map(({ other }) => other)).to.eql([placeless(3)]);
      },
      { simulation: { hasManyFounders: true, join: FORKING } },
    ).finally(() => (prototype.conflicts = conflicts));
  });
});
