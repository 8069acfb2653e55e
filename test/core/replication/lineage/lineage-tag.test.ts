import { expect } from 'chai';
import * as fc from 'fast-check';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import * as v from 'valibot';
import { isTagOf, overKey, tagOf } from '../../../../src/core/replication/lineage/lineage-tag.ts';
import {
  compareVersions,
  version,
  type Version,
} from '../../../../src/core/replication/content/version.ts';

const peers = fc.stringMatching(/^[A-Za-z0-9_-]{1,22}$/).map(name => name as PeerId);
const lineages = fc.record({ foundedAtMs: fc.nat(), id: peers });
const versions: fc.Arbitrary<Version> = fc.record({
  counter: fc.integer({ min: 1, max: 1_000 }),
  writer: peers,
  incarnation: fc.nat(1_000),
});

describe("the tag that a merge key by key stores as a version's writer", () => {
  it('is a valid writer, is deterministic, and identifies the sending lineage', async () => {
    await fc.assert(
      fc.property(lineages, lineages, versions, versions, (from, other, mine, theirs) => {
        const tag = { ...theirs, writer: tagOf(from, mine) };
        expect(v.is(version, tag)).to.equal(true);
        expect(isTagOf(from, tag)).to.equal(true);
        expect(isTagOf(other, tag)).to.equal(overKey(from) === overKey(other));
        expect(tagOf({ ...from }, { ...mine })).to.equal(tag.writer);
        expect(isTagOf(from, theirs)).to.equal(false);
      }),
    );
  });

  it('differs for different versions', async () => {
    await fc.assert(
      fc.property(lineages, versions, versions, (from, mine, other) => {
        const isSame = compareVersions(mine, other) === 0;
        expect(tagOf(from, mine) === tagOf(from, other)).to.equal(isSame);
      }),
    );
  });
});
