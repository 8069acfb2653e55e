import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { Inheritance } from '../../../../src/core/replication/lineage/inheritance.ts';
import { versionOf } from '../handmade-replicas.ts';

const lineageOf = (id: string) => ({ foundedAtMs: 1, id: id as PeerId });

describe("a continuation's change in a merge key by key into a lineage that has continued for good", () => {
  const common = { of: lineageOf('root'), version: versionOf(1, 'A') };
  const sibling = { of: lineageOf('sibling'), version: versionOf(2, 'B') };
  const item = { key: 'k', version: versionOf(2, 'C'), value: null, over: null, origins: [common] };

  it('replaces the value from which it was made', () => {
    const inheritance = new Inheritance(lineageOf('sender'), item, [common]);
    expect(inheritance.mayReplace(common.version)).to.equal(true);
  });

  it('does not replace the change of another continuation', () => {
    const inheritance = new Inheritance(lineageOf('sender'), item, [common, sibling]);
    expect(inheritance.mayReplace(sibling.version)).to.equal(false);
  });
});
