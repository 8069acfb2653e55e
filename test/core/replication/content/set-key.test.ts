import { expect } from 'chai';
import { encodeElement } from '../../../../src/api/data/sets.ts';
import { utf8Length } from '../../../../src/core/kernel/bytes.ts';
import { KEY_BYTES_MAX } from '../../../../src/core/kernel/schema.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';
import { isItemOf, partitionOf } from '../../../../src/core/replication/content/partition-key.ts';
import { contentOf, elementKey, setKey } from '../../../../src/core/replication/content/set-key.ts';

const ELEMENT = encodeElement('x');

describe('keys of sets', () => {
  it('identify the set of an element, for any name of the set', () => {
    for (const name of ['a', 'a/', '/', 'a/b', '=a', '~a', 'ü'.repeat(512), '😀'.repeat(256)]) {
      const set = setKey(name);
      const key = elementKey(set, ELEMENT);
      expect(partitionOf(key), name).to.equal(set);
      expect(partitionOf(set), name).to.equal(set);
      expect(isItemOf(set, key), name).to.equal(true);
      expect(isItemOf(set, set), name).to.equal(false);
      expect(utf8Length(key), name).to.be.at.most(KEY_BYTES_MAX);
      expect(key.isWellFormed(), name).to.equal(true);
    }
    expect(partitionOf('a/b')).to.equal(null);
  });

  it('differ for sets whose names share a prefix', () => {
    const long = 'a'.repeat(1_000);
    const names = ['a', 'a/', 'a/b', `${long}b`, `${long}c`, '', `a/${'0'.repeat(32)}`];
    const sets = names.map(setKey);
    expect(new Set(sets).size).to.equal(names.length);
    for (const set of sets) {
      const of = sets.filter(other => isItemOf(other, elementKey(set, ELEMENT)));
      expect(of).to.deep.equal([set]);
    }
  });

  it('put all elements into the slot and the replica positions of their set', () => {
    const placement = new Placement({ degree: 4, slotCount: 1_024 });
    const set = setKey('tags');
    for (let i = 0; i < 50; i++) {
      const key = elementKey(set, encodeElement(i));
      expect(placement.slotOf(key)).to.equal(placement.slotOf(set));
      expect(placement.position(key, 2)).to.equal(placement.position(set, 2));
    }
  });

  it('have equal content digests exactly for equal elements, in any order', () => {
    const keys = [1, 2, 3].map(i => elementKey(setKey('tags'), encodeElement(i)));
    const [one, two, three] = keys as [string, string, string];
    expect(contentOf([one, two, three])).to.equal(contentOf([three, one, two]));
    const contents = [[], [one], [two], [one, two], [one, three], keys].map(contentOf);
    expect(new Set(contents).size).to.equal(contents.length);
  });

  it('are equal for objects that differ only in the order of their fields', () => {
    expect(encodeElement({ a: 1, b: [{ c: 2, d: 3 }] })).to.deep.equal(
      encodeElement({ b: [{ d: 3, c: 2 }], a: 1 }),
    );
    expect(encodeElement([1, 2])).not.to.deep.equal(encodeElement([2, 1]));
  });
});
