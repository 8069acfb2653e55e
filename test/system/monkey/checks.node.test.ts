import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../support/scale.ts';
import { checkLedger } from './ledger.ts';
import { runMonkey } from './monkey.ts';

const ROW = { id: '1', name: 'first', from: 0, to: 1, amount: 5 };
const moved = (amount: number): number[] => [-amount, amount, 0, 0, 0, 0, 0, 0];

const failsAfter = (sabotage: string, report: RegExp): Promise<void> =>
  assert.rejects(runMonkey({ seed: 1, app: 'site', seconds: 0.5, only: [], sabotage }), report);

describe('the monkey notices', () => {
  it('a transaction that has committed twice', () => {
    const transfers = [ROW, { ...ROW, id: '2' }];
    assert.throws(() => checkLedger({ transfers, balances: moved(10) }, []), /first exists twice/);
  });

  it('a transaction that has committed in part', () => {
    checkLedger({ transfers: [ROW], balances: moved(5) }, ['first']);
    assert.throws(() => checkLedger({ transfers: [ROW], balances: moved(0) }, []), /balances/);
    assert.throws(() => checkLedger({ transfers: [], balances: moved(5) }, []), /balances/);
  });

  it('the loss of a known row', () => {
    const ledger = { transfers: [ROW], balances: moved(5) };
    assert.throws(() => checkLedger(ledger, ['first', 'second']), /rows are lost \(1\): second/);
  });

  long(it)('the loss of a row that was just confirmed, and reports the state of the tabs', () =>
    failsAfter(
      `bank.write().then(bank.joined).then(async ({ transfers }) =>
        transfers.delete((await transfers.where({}).orderBy('name', { reverse: true }).first()).id))`,
      /rows are lost \(1\).*bob\.1 opens.*lock held.*npm run monkey -- --seed 1/s,
    ),
  );

  long(it)('a list that is not current', () =>
    failsAfter(`document.querySelector('ul').outerHTML += ''`, /a current list in ann\.1/),
  );

  long(it)('a tab that cannot write', () => failsAfter('dispose()', /a write of ann\.1/));
});
