import { expect } from 'chai';
import { ObservedKey } from '../../../../src/core/replication/observation/observe-key.ts';
import type { ObservedAfter } from '../../../../src/core/replication/observation/observe-contract.ts';
import { versionOf } from '../handmade-replicas.ts';

const VALUE = Uint8Array.of(1);

/** One observation of a key. A minus stands for a deletion, as in `5-`. */
class Tale {
  readonly told: string[] = [];
  readonly key: ObservedKey;

  constructor(after: ObservedAfter | null = null) {
    this.key = new ObservedKey('key', after, ({ counter }, value, isGap) =>
      this.told.push(`${counter}${value ? '' : '-'}${isGap ? ' after a gap' : ''}`),
    );
  }

  /** The read that it begins with: what there is, and from where a key without a value counts on. */
  open(found: number | `${number}-` | null, base = 0): this {
    const counter = found === null ? null : Number.parseInt(`${found}`, 10);
    const version = counter === null ? null : versionOf(counter);
    const value = typeof found === 'number' ? VALUE : null;
    this.key.open({ version, value, base: Math.max(base, counter ?? 0) });
    return this;
  }

  change(counter: number, { isDeletion = false, floor }: ChangeOptions = {}): this {
    const value = isDeletion ? null : VALUE;
    const content = { version: versionOf(counter), value, hasValue: !isDeletion };
    const more = floor === undefined ? {} : { floor };
    this.key.onVersion({ type: 'version', id: 1, ...content, ...more });
    return this;
  }

  /** An owner that begins to tell has nothing of the key, and has forgotten deletions up to there. */
  absent(floor: number): this {
    const content = { version: null, value: null, hasValue: false, floor };
    this.key.onVersion({ type: 'version', id: 1, ...content });
    return this;
  }
}

type ChangeOptions = { readonly isDeletion?: boolean; readonly floor?: number };

const afterVersion = (counter: number | null, hasValue = true): ObservedAfter => {
  return { version: counter === null ? null : versionOf(counter), hasValue };
};

describe('ObservedKey', () => {
  it('reports each version once and in order, despite duplicates', () => {
    const { told } = new Tale().open(5).change(5).change(6).change(7).change(6).change(8);
    expect(told).to.deep.equal(['5', '6', '7', '8']);
  });

  it('waits for a version that is missing', () => {
    const tale = new Tale().open(5).change(8).change(7);
    expect(tale.told).to.deep.equal(['5']);
    expect(tale.key.hole).to.deep.equal({ key: 'key', after: 5, before: 7 });
    tale.change(6);
    expect(tale.told).to.deep.equal(['5', '6', '7', '8']);
    expect(tale.key.hole).to.equal(null);
  });

  it('reports a gap only where the search for missing versions has failed', () => {
    const tale = new Tale().open(5).change(9).change(7);
    tale.key.onSearched({ key: 'key', after: 5, before: 9 });
    tale.change(10).change(12);
    expect(tale.told).to.deep.equal(['5', '7 after a gap', '9 after a gap', '10']);
    expect(tale.key.hole).to.deep.equal({ key: 'key', after: 10, before: 12 });
  });

  it('reports a gap when too many versions wait behind a missing one', () => {
    const tale = new Tale().open(5);
    for (let counter = 7; counter <= 100; counter++) tale.change(counter);
    expect(tale.told.slice(0, 3)).to.deep.equal(['5', '7 after a gap', '8']);
    expect(tale.told.at(-1)).to.equal('100');
  });

  it('reports no gap when a key is created just above the floor of collected deletions', () => {
    const { told } = new Tale()
      .open(null, 7)
      .change(8)
      .change(9, { isDeletion: true })
      .change(31, { floor: 30 });
    expect(told).to.deep.equal(['8', '9-', '31']);
  });

  it('does not let the floor explain missing versions while the key has a value', () => {
    const tale = new Tale().open(5).change(31, { floor: 30 });
    expect(tale.told).to.deep.equal(['5']);
    expect(tale.key.hole).to.deep.equal({ key: 'key', after: 5, before: 31 });
  });

  it('reports a collected deletion only if the floor is above the known version', () => {
    const tale = new Tale().open(5).absent(5);
    expect(tale.told, 'the owner has not heard of the key yet').to.deep.equal(['5']);
    tale.absent(9).change(10);
    expect(tale.told).to.deep.equal(['5', '6- after a gap', '10']);
  });

  it('reports a gap when an absent key may have been created and deleted meanwhile', () => {
    const { told } = new Tale().open(null, 3).absent(3).absent(5).change(6);
    expect(told).to.deep.equal(['6 after a gap']);
  });

  it('resumes from the version of an earlier run, and reports a gap if it may have missed one', () => {
    const resumed = (after: ObservedAfter, found: Parameters<Tale['open']>[0], base = 0) =>
      new Tale(after).open(found, base).change(20, { floor: 19 }).told;
    expect(resumed(afterVersion(19), 19)).to.deep.equal(['20']);
    expect(resumed(afterVersion(18), 19)).to.deep.equal(['19', '20']);
    expect(resumed(afterVersion(5), 19)).to.deep.equal(['19 after a gap', '20']);
    expect(resumed(afterVersion(5), null, 19)).to.deep.equal(['6- after a gap', '20']);
    expect(resumed(afterVersion(5, false), '5-')).to.deep.equal(['20']);
    expect(resumed(afterVersion(5, false), null, 5)).to.deep.equal(['20']);
    expect(resumed(afterVersion(5, false), null, 9)).to.deep.equal(['20 after a gap']);
    expect(resumed(afterVersion(null, false), null)).to.deep.equal(['20']);
    expect(resumed(afterVersion(null, false), 1)).to.deep.equal(['1']);
    // Another network: its versions are no later ones of the same.
    expect(resumed(afterVersion(null), 19)).to.deep.equal(['19 after a gap', '20']);
    expect(resumed(afterVersion(null), 1)).to.deep.equal(['1 after a gap']);
  });
});
