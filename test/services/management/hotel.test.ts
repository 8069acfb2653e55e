import { expect } from 'chai';
import { measureHotel } from '../../../bench/management/framework/hotel.ts';
import { measureWorkers } from '../../../bench/management/framework/workers.ts';
import { long } from '../../support/scale.ts';

describe('two loops that work against each other', () => {
  it('run to both limits in the hotel, unless the rules stop one or it sets the other’s goal', async () => {
    const { withoutRules, withRules, byGoal } = await measureHotel();
    expect(withoutRules).to.include({ fireMax: 10, coolingMax: 20, atGuest: 12 });
    expect(withRules.stepsToSuspension).to.be.within(1, 5);
    expect(withRules.fireMax).to.be.at.most(5);
    expect(byGoal).to.include({ stepsToSuspension: null, stepCount: 2 });
    expect(byGoal.atGuest).to.be.within(22, 24);
  });

  long(it)('do the same as the loops workers and overload', async () => {
    const { withoutRules, withRules, byGoal } = await measureWorkers();
    expect(withoutRules).to.include({ workersMax: 8, shareMin: 0.125 });
    expect(withRules.stepsToSuspension).to.be.within(1, 5);
    expect(byGoal.stepsToSuspension).to.equal(null);
    expect(byGoal.backlog).to.be.at.most(10);
  });
});
