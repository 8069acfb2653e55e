import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { recordsOf } from '../../../src/core/replication/views/slot-records.ts';
import { firstView } from '../../../src/core/replication/views/view.ts';
import { hasMajority } from '../../../src/runtime/store/stored-majority.ts';
import { createPeerId } from '../../../src/runtime/store/store-name.ts';

const founder: PeerId = createPeerId();
const terms = { degree: 4, slotCount: 2, founder, foundedAtMs: 1 };
const view = firstView({ foundedAtMs: 1, id: founder }, founder, 4);
const rest = {
  before: null,
  promised: null,
  accepted: null,
  retained: null,
  collected: 0,
  raised: 0,
};

describe('hasMajority', () => {
  // One word for each slot, with a letter for each cell: holding or learning.
  for (const [slots, expected] of [
    ['hhhh hhhh', true],
    ['hhh hhhl', true],
    ['hhhh hh', false],
    ['hhhh hhll', false],
    ['hhhh', false],
  ] as const) {
    it(`is ${expected} for the cells ${slots} of two slots`, () => {
      const cells = recordsOf(
        slots.split(' ').map((word, slot) => ({
          ...rest,
          slot,
          view,
          cells: word.split('').map((letter, replica) => ({
            replica,
            state: letter === 'h' ? 'holding' : 'learning',
          })),
        })),
      );
      const place = { table: 'meta', key: 'place', value: { position: 0, terms } } as const;
      expect(hasMajority({ records: [place, ...cells] })).to.equal(expected);
      expect(hasMajority({ records: [place, ...cells] }, { isHost: true }), 'for a host').to.equal(
        slots !== 'hhhh',
      );
    });
  }
});
