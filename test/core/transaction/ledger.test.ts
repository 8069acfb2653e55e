import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { SettledLedger, parseSettled } from '../../../src/core/transaction/ledger.ts';
import type { SettledOf } from '../../../src/core/transaction/transaction-message.ts';
import { idOf, MANAGER } from './handmade-plans.ts';

function settled(floor: number, above: readonly number[] = [], incarnation = 1): SettledOf {
  return { manager: MANAGER, incarnation, floor, settled: [...above] };
}

/** Those of the first ten transactions that are over. */
function overOf(ledger: SettledLedger, incarnation = 1): number[] {
  const counters = Array.from({ length: 10 }, (_, i) => i + 1);
  return counters.filter(counter => ledger.isSettled(idOf(counter, MANAGER, incarnation)));
}

describe('SettledLedger', () => {
  it('treats counters below the floor, and those listed above it, as settled', () => {
    const ledger = new SettledLedger();
    expect(overOf(ledger)).to.deep.equal([]);
    ledger.note(settled(3, [5, 7]));
    expect(overOf(ledger)).to.deep.equal([1, 2, 5, 7]);
    ledger.note(settled(6));
    expect(overOf(ledger)).to.deep.equal([1, 2, 3, 4, 5, 7]);
  });

  it('does not lower its floor for a late, older notice', () => {
    const ledger = new SettledLedger([settled(6)]);
    expect(ledger.note(settled(3, [4]))).to.equal(false);
    expect(overOf(ledger)).to.deep.equal([1, 2, 3, 4, 5]);
  });

  it('keeps separate floors for each manager and each run', () => {
    const ledger = new SettledLedger([settled(4, [], 2)]);
    expect(overOf(ledger, 1)).to.deep.equal([]);
    expect(overOf(ledger, 2)).to.deep.equal([1, 2, 3]);
    expect(ledger.isSettled(idOf(1, 'another', 2))).to.equal(false);
  });

  it('marks a run as former once it has seen a later one, without settling its transactions', () => {
    const ledger = new SettledLedger([settled(4, [], 2)]);
    expect(ledger.isFormer(idOf(9, MANAGER, 1))).to.equal(true);
    expect(ledger.isFormer(idOf(9, MANAGER, 2))).to.equal(false);
    ledger.meet(idOf(1, MANAGER, 3));
    expect(ledger.isFormer(idOf(9, MANAGER, 2))).to.equal(true);
    ledger.meet(idOf(1, MANAGER, 1)); // Late.
    expect(ledger.isFormer(idOf(9, MANAGER, 2))).to.equal(true);
    expect(ledger.isSettled(idOf(9, MANAGER, 2)), 'that does not end them').to.equal(false);
  });

  it('writes each change once, and is restored from its records', () => {
    const ledger = new SettledLedger();
    ledger.note(settled(3, [5]));
    ledger.note(settled(3, [7]));
    ledger.note(settled(2, [], 4));
    const changes = ledger.takeChanges();
    expect(ledger.takeChanges()).to.deep.equal([]);
    expect(ledger.note(settled(3, [5]))).to.equal(false);
    expect(ledger.takeChanges()).to.deep.equal([]);
    const records = changes.map(({ value }) => parseSettled(value));
    expect(records).to.have.length(2).and.to.not.include(null);
    const again = new SettledLedger(records.flatMap(record => record ?? []));
    expect(overOf(again)).to.deep.equal([1, 2, 5, 7]);
    expect(overOf(again, 4)).to.deep.equal([1]);
    expect(again.takeChanges(), 'that is written already').to.deep.equal([]);
  });

  it('evicts the least recently updated run at its limit, and deletes its record', () => {
    const ledger = new SettledLedger();
    const note = (i: number, floor: number): void => {
      ledger.note({ manager: `m${i}` as PeerId, incarnation: 1, floor, settled: [] });
    };
    for (let i = 0; i < 4_096; i++) note(i, 2);
    note(0, 3);
    ledger.takeChanges();
    note(4_096, 2);
    expect(ledger.isSettled(idOf(1, 'm0'))).to.equal(true);
    expect(ledger.isSettled(idOf(1, 'm1'))).to.equal(false);
    const deleted = ledger.takeChanges().filter(({ value }) => value === undefined);
    expect(deleted.map(({ key }) => key)).to.deep.equal(['settled 1 m1']);
  });
});
