import { expect } from 'chai';
import { hasFailed, runOrders } from '../../../../bench/orders/run.ts';
import { isLong, long, seedsTo } from '../../../support/scale.ts';

const SHOP = { districtCount: 3, customerCount: 6, productCount: 100 };
const WORK = { clerkCount: 6, callCount: isLong ? 8 : 4, pauseMs: 500 };

describe('clerks that share the rows of an order system', () => {
  for (const seed of seedsTo(5)) {
    // In storm.test.ts too, competing transactions must all complete, and be serializable.
    long(it)(`complete every call, and the books agree (seed ${seed})`, async () => {
      const { calls, brokenRules } = await runOrders({ ...SHOP, ...WORK, seed });
      expect(calls.map(({ kind }) => kind)).to.include.members(['new order', 'payment']);
      expect(brokenRules).to.eql([]);
      expect(calls.filter(hasFailed)).to.eql([]);
    });
  }
});
