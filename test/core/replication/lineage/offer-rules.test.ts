// One story for each rule by which a merge key by key settles a key. The table is in docs/internals/merges.md.
import { expect } from 'chai';
import { encode } from '../../../../src/core/kernel/codec.ts';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type { OnResult } from '../../../../src/core/replication/content/register-client.ts';
import type { Version } from '../../../../src/core/replication/content/version.ts';
import { keyTrailKey } from '../../../../src/core/replication/lineage/changes/bases.ts';
import type { Put } from '../../../../src/core/replication/lineage/changes/records.ts';
import { LineageHost } from '../../../../src/core/replication/lineage/lineage-host.ts';
import { RECOVERED_KEY, tagOf } from '../../../../src/core/replication/lineage/lineage-tag.ts';
import { originItems, type Origin } from '../../../../src/core/replication/lineage/origins.ts';
import type { ItemWriter } from '../../../../src/core/replication/replica-contract.ts';
import type { Lineage } from '../../../../src/core/replication/views/view.ts';
import { versionOf } from '../handmade-replicas.ts';
import { bytesOf, losersIn, type Shown } from './merge-states.ts';

const RECEIVER: Lineage = { foundedAtMs: 1, id: 'ann' as PeerId };
const FORMER: Lineage = { foundedAtMs: 2, id: 'eve' as PeerId };
const SENDER: Lineage = { foundedAtMs: 3, id: 'bob' as PeerId };

const INHERITED = versionOf(1, 'A');
const OF_SENDER = versionOf(2, 'B');
const OF_RECEIVER = versionOf(2, 'C');

type Held = { readonly value: Shown; readonly version: Version };

interface Story {
  readonly mine: Held;
  /** Missing if the receiver has neither a value nor a deletion. */
  readonly theirs?: Held;
  /** The sender is a continuation of this lineage, from which it has inherited the key. */
  readonly parent?: Lineage;
  /** The receiver's other items. */
  readonly records?: readonly Put[];
}

/** The records of a receiver that has continued `FORMER` for good. */
const FOR_GOOD: Put[] = [
  { key: RECOVERED_KEY, value: encode(true) },
  ...originItems(0, 0, FORMER, [{ key: 'k', version: INHERITED }]),
];

/** Offers the key to the receiver. Returns what became of the offer, and the values that the receiver lists. */
function offer({ mine, theirs, parent, records = [] }: Story): [string, ...Shown[]] {
  const stored = new Map(records.map(({ key, value }) => [key, { value, version: INHERITED }]));
  if (theirs) stored.set('k', { value: bytesOf(theirs.value), version: theirs.version });
  const get = (key: string, _timeoutMs: number, onResult: OnResult): void =>
    onResult({ type: 'value', value: null, version: null, base: 1, ...stored.get(key) });

  const written: Put[] = [];
  const write: ItemWriter = (items, _deadlineMs, onDone) => {
    written.push(...items.map(({ key, value }) => ({ key, value: value ?? null })));
    onDone('written');
  };

  const terms = { foundedAtMs: RECEIVER.foundedAtMs, founder: RECEIVER.id };
  const parts = { ring: { terms }, placement: { slotOf: () => 0 } };
  const origins: Origin[] | undefined = parent && [{ of: parent, version: INHERITED }];
  const item = { key: 'k', value: bytesOf(mine.value), version: mine.version, over: null, origins };
  let answer = 'no answer';
  new LineageHost(parts as never, { get } as never, write).settle(
    { of: SENDER, items: [item], way: 'keys' } as never,
    ([outcome]) => (answer = outcome!.type),
    { now: 0 } as never,
  );

  if (answer !== 'settled') return [answer];
  return [written.some(({ key }) => key === 'k') ? 'written' : 'skipped', ...losersIn(written)];
}

describe('the receiver of a merge key by key', () => {
  const old = { value: 'old', version: INHERITED };
  const bobs = { value: 'Bob', version: OF_SENDER };
  const anns = { value: 'Ann', version: OF_RECEIVER };

  it('skips a version that it has inherited when it continued for good', () => {
    expect(offer({ mine: old, parent: FORMER, records: FOR_GOOD })).to.eql(['skipped']);
  });

  it('reports a conflict if two founders have the same number other than zero', () => {
    const both = (value: number) => offer({ mine: { ...bobs, value }, theirs: { ...anns, value } });
    expect([both(1), both(0)]).to.eql([['conflict'], ['skipped']]);
  });

  it('skips an equal value, and a key that this merge has written before', () => {
    expect(offer({ mine: bobs, theirs: { ...anns, value: 'Bob' } })).to.eql(['skipped']);
    const merged = { ...OF_RECEIVER, writer: tagOf(SENDER, OF_SENDER) };
    expect(offer({ mine: bobs, theirs: { ...anns, version: merged } })).to.eql(['skipped']);
  });

  it("writes a continuation's change over a value that is unchanged since it continued for good", () => {
    const outcome = offer({ mine: bobs, theirs: old, parent: FORMER, records: FOR_GOOD });
    expect(outcome).to.eql(['written']);
  });

  it('reports a conflict for an edit of a key that it has deleted since it continued for good', () => {
    expect(offer({ mine: bobs, parent: FORMER, records: FOR_GOOD })).to.eql(['conflict']);
  });

  it("writes a continuation's change over the value that its parent has brought", () => {
    const brought = { ...old, version: { ...INHERITED, writer: tagOf(FORMER, INHERITED) } };
    expect(offer({ mine: bobs, theirs: brought, parent: FORMER })).to.eql(['written']);
  });

  it('writes the edit of a key whose deletion it has forgotten, and lists the deletion', () => {
    expect(offer({ mine: bobs, parent: RECEIVER })).to.eql(['written', undefined]);
  });

  it("reports a conflict if another founder's key meets a value, a deletion or a trail", () => {
    const trail = { key: keyTrailKey(0, 'k'), value: encode(true) };
    expect(offer({ mine: bobs, theirs: anns })).to.eql(['conflict']);
    expect(offer({ mine: bobs, theirs: { ...anns, value: undefined } })).to.eql(['conflict']);
    expect(offer({ mine: bobs, records: [trail] })).to.eql(['conflict']);
  });

  it("writes another founder's key that it has never had", () => {
    expect(offer({ mine: bobs })).to.eql(['written']);
  });

  it('skips a key that the sender has not changed since it inherited it', () => {
    expect(offer({ mine: old, theirs: anns, parent: RECEIVER })).to.eql(['skipped']);
  });

  it('writes a key that only the sender has changed since it inherited it', () => {
    expect(offer({ mine: bobs, theirs: old, parent: RECEIVER })).to.eql(['written']);
  });

  it('reports a conflict if both sides have changed an inherited key', () => {
    expect(offer({ mine: bobs, theirs: anns, parent: RECEIVER })).to.eql(['conflict']);
  });
});
