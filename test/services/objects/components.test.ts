import { expect } from 'chai';
import { refTo, RingObject, type Reconfiguration } from '../../../src/services/objects/index.ts';
import { Counter, Log } from './classes.ts';
import { codeOf, failureOf, inWorld } from './world.ts';

class Till extends RingObject<object, { total: Counter }> {
  static type = 'till';
  static ports = { total: Counter };
  sell(amount: number): Promise<number> {
    return this.in(this.ports.total).add(amount);
  }
  partNames(): string[] {
    return Object.keys(this.parts);
  }
}

class Spare extends Counter {
  static override type = 'spare';
}

const TAB = { classes: [Till, Counter, Spare, Log] };
const [TILL, OTHER, TOTAL] = [refTo(Till, 'till'), refTo(Till, 'other'), refTo(Counter, 'total')];

describe('components', () => {
  it('are bound and rebound in one commit', () =>
    inWorld([TAB], async ([space]) => {
      const till = space.get(TILL);
      expect(await codeOf(till.sell(1))).to.equal('unbound');
      await space.reconfigure(steps => steps.bind(till, 'total', TOTAL));
      expect(await till.sell(2)).to.equal(2);
      await space.reconfigure(steps => {
        steps.setState(refTo(Spare, 's'), { count: 40 });
        steps.bind(till, 'total', refTo(Spare, 's'));
      });
      expect(await till.sell(2)).to.equal(42);
      const refused: [(steps: Reconfiguration) => void, RegExp][] = [
        [steps => steps.bind(till, 'total', refTo(Log, 'l')), /needs a counter, got a log/],
        [steps => steps.bind(till, 'toString', TOTAL), /has no port "toString"/],
        [steps => steps.remove(till, 'none'), /has no part named "none"/],
        [steps => [steps.add(till, 'x', OTHER), steps.add(OTHER, 'y', till)], /a part of itself/],
        [steps => [steps.add(till, 'x', OTHER), steps.add(till, 'x', TOTAL)], /already has a part/],
      ];
      for (const [step, message] of refused) {
        const error = await failureOf(
          space.reconfigure(steps => [steps.unbind(till, 'total'), step(steps)]),
        );
        expect(error.message).to.match(message);
      }
      expect(await space.inspect(till)).to.deep.include({
        ports: { total: refTo(Spare, 's') },
        parts: {},
      });
    }));

  it('wait while a composite is frozen', () =>
    inWorld([TAB, TAB], async ([one, two], world) => {
      const [outer, log] = [refTo(Till, 'outer'), two.get(Log, 'log')];
      await one.reconfigure(steps => {
        steps.add(outer, 'inner', OTHER);
        steps.add(OTHER, 'total', TOTAL);
        steps.add(OTHER, 'log', log);
        steps.bind(TILL, 'total', TOTAL);
      });
      await two.get(TOTAL).add(1);
      await one.reconfigure(steps => steps.freeze(outer));
      await one.get(Log, 'sender').tell(log, ['posted']);
      const waiting = Promise.all([one.get(TOTAL).add(1), one.get(TILL).sell(1)]);
      expect(await codeOf(two.with(TOTAL, { timeoutMs: 2_000 }).add(100))).to.equal('frozen');
      expect(await codeOf(two.ring.transaction(tx => two.in(tx, TOTAL).add(100)))).to.equal(
        'frozen',
      );
      expect([await two.get(TOTAL).value(), await log.lines()]).to.deep.equal([1, []]);
      await two.reconfigure(steps => steps.thaw(outer));
      expect(await waiting).to.have.members([2, 3]);
      await world.until(async () => (await log.lines()).length === 1);
    }));

  it('are deleted with their last composite', () =>
    inWorld([TAB], async ([space]) => {
      const removed = refTo(Counter, 'removed');
      await space.reconfigure(steps => {
        steps.add(TILL, 'constructor', TOTAL);
        steps.add(OTHER, 'shared', TOTAL);
        steps.add(TILL, 'own', refTo(Counter, 'own'));
        steps.add(TILL, 'removed', removed);
        steps.remove(TILL, 'removed');
      });
      expect(await space.get(TILL).partNames()).to.deep.equal(['constructor', 'own']);
      await space.delete(TILL);
      expect(await space.list(Counter)).to.deep.equal([removed, TOTAL]);
      expect((await space.inspect(TOTAL)).composites.map(({ name }) => name)).to.deep.equal([
        'other',
      ]);
      await space.delete(OTHER);
      expect(await space.list(Counter)).to.deep.equal([removed]);
    }));
});
