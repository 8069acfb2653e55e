import { expect } from 'chai';
import * as fc from 'fast-check';
import { parseDiskRow } from '../../../../src/services/files/keeping/disk-row.ts';
import { parseRequest } from '../../../../src/services/files/keeping/messages.ts';
import { rank } from '../../../../src/services/files/keeping/placement.ts';
import { newRecord, parseRecord } from '../../../../src/services/files/keeping/record.ts';
import type { DiskState } from '../../../../src/services/files/keeping/roster.ts';
import type { PeerId } from '../../../../src/index.ts';
import { Model } from './model/model.ts';

function diskOf(id: string, free: number, presence: number): DiskState {
  const peer = id as PeerId;
  return { id, peer, free, presence, space: free, seenAt: 0, isDurable: true, isPresent: true };
}

describe('the choice of keepers', () => {
  const world = new Model(1);
  const ids = Array.from({ length: 4_000 }, () => world.newId());
  const disks = [
    diskOf('a', 1e9, 0.5),
    diskOf('b', 2e9, 0.5),
    diskOf('c', 5e9, 0.2),
    diskOf('d', 2.5e9, 1),
  ];

  it('follows free space times presence', () => {
    const firsts = ids.map(id => rank(id, disks)[0]!.id);
    for (const [disk, share] of Object.entries({ a: 0.1, b: 0.2, c: 0.2, d: 0.5 })) {
      expect(firsts.filter(first => first === disk).length / ids.length).to.be.closeTo(
        share,
        0.025,
      );
    }
  });

  it('keeps the order of the other disks when one leaves', () => {
    for (const id of ids.slice(0, 100)) {
      expect(rank(id, disks.slice(1))).to.eql(rank(id, disks).filter(disk => disk !== disks[0]));
    }
  });
});

describe('the rows and requests of keepers', () => {
  const record = { ...newRecord(5_000, 3), holders: { ab: 'keeper' } };
  const { id: _, isPresent: __, ...row } = diskOf('a', 1, 1);
  const request = { type: 'keep', disk: 'ab', id: 'f'.repeat(64) };
  const cases = [
    [parseRecord, record],
    [parseDiskRow, row],
    [parseRequest, request],
  ] as const;

  for (const [parse, valid] of cases) {
    it(`${parse.name} accepts its form, and no field of another type`, async () => {
      expect(parse(valid)).to.eql(valid);
      const field = fc.constantFrom(...Object.entries(valid).filter(([, value]) => value !== null));
      const property = fc.property(field, fc.jsonValue(), ([name, good], value) => {
        const parsed = parse({ ...valid, [name]: value });
        return parsed === null || typeof value === typeof good;
      });
      await fc.assert(property, { seed: 1, numRuns: 200 });
    });
  }
});
