import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { recordsOf } from '../../../src/core/replication/views/slot-records.ts';
import { firstView, replaceOwner, type View } from '../../../src/core/replication/views/view.ts';
import { hasMajority, haveMajority } from '../../../src/runtime/store/stored-majority.ts';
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

describe('haveMajority', () => {
  /** A store that holds these cells of both slots. */
  function storeOf(
    replicas: number[],
    { knows = view, foundedAtMs = 1 }: { knows?: View; foundedAtMs?: number } = {},
  ) {
    const cells = replicas.map(replica => ({ replica, state: 'holding' as const }));
    const value = { position: 0, terms: { ...terms, foundedAtMs } };
    const slots = recordsOf([0, 1].map(slot => ({ ...rest, slot, view: knows, cells })));
    return { records: [{ table: 'meta', key: 'place', value } as const, ...slots] };
  }

  it('adds up the tabs of a browser, of which the first may be empty', () => {
    expect(haveMajority([{ records: [] }, storeOf([0]), storeOf([1, 2])])).to.equal(true);
    expect(haveMajority([storeOf([0, 1]), storeOf([1])])).to.equal(false);
  });

  it('does not count the cell of a closed tab that has got another owner', () => {
    const later = { ...view, ...replaceOwner(view, [2], createPeerId()), epoch: 2 };
    expect(haveMajority([storeOf([0, 1], { knows: later }), storeOf([2])])).to.equal(false);
    expect(haveMajority([storeOf([0, 1], { knows: later }), storeOf([3])])).to.equal(true);
  });

  it('does not count another network of the same name', () => {
    expect(haveMajority([storeOf([0, 1]), storeOf([2], { foundedAtMs: 2 })])).to.equal(false);
  });
});
