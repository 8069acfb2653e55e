// Goal: a checkpoint has each run as it was at the named moment, whatever was reported since. Method: a handmade store.
import { expect } from 'chai';
import { withCheckpoint } from '../../../../src/services/collections/ring/runs/run-checkpoint.ts';
import type {
  PartitionStore,
  StoreChange,
} from '../../../../src/services/collections/support/store.ts';

type Listener = (changes: readonly StoreChange[]) => void;

const changeTo = (value: number): StoreChange => ({ sortKey: 'row', value, isGap: false });

/** Each run has one row, and that row's value is its digest. `checkpoint` stands for the store's search for a moment. */
function storeWith(checkpoint: (report: (run: string, value: number) => void) => string[]) {
  const listeners = new Map<string, Listener>();
  const digests = new Map<string, string>();
  const report = (run: string, value: number): void => {
    digests.set(run, String(value));
    listeners.get(run)?.([changeTo(value)]);
  };

  const partition = (run: string) => ({
    observe(_range: unknown, listener: Listener) {
      listeners.set(run, listener);
      return Object.assign(() => listeners.delete(run), {
        state: () => ({ digest: digests.get(run) }),
        crowd: { id: run, isThere: () => true, checkpoint: async () => checkpoint(report) },
      });
    },
  });
  return { partition } as unknown as PartitionStore;
}

describe('a checkpoint of two observed runs', () => {
  it('leaves out a commit that only one run has reported since', async () => {
    const store = storeWith(report => {
      report('map/a', 1);
      report('map/b', 1);
      report('map/a', 2);
      return ['1', '1'];
    });

    const found = await withCheckpoint(store, ['map/a', 'map/b'], checkpoint => checkpoint);

    expect([...found!.contents.values()].map(rows => rows.get('row'))).to.deep.equal([1, 1]);
    expect([...found!.later.values()]).to.deep.equal([[changeTo(2)], []]);
  });

  it('is null if a run has never had the named digest', async () => {
    const store = storeWith(report => {
      report('map/a', 1);
      report('map/b', 2);
      return ['1', '1'];
    });

    expect(await withCheckpoint(store, ['map/a', 'map/b'], () => 'used')).to.equal(null);
  });
});
