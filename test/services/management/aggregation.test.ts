import { expect } from 'chai';
import { measureAggregation } from '../../../bench/management/framework/aggregation.ts';
import { until, withTabs } from '../../../bench/management/framework/tabs.ts';
import type {
  ManagementError,
  Manager,
  QueryResult,
} from '../../../src/services/management/index.ts';
import { HANDLERS } from '../../../src/services/management/ring/messages.ts';
import { isLong } from '../../support/scale.ts';
import { Knob, refusal } from './knob.ts';

function follow(manager: Manager, sql: string): { last?: QueryResult; stop: () => void } {
  const followed: ReturnType<typeof follow> = {
    stop: manager.query(sql, last => (followed.last = last)),
  };
  return followed;
}

describe('aggregation', () => {
  it('is exact, and 32 queries cost the messages of one', async () => {
    const figures = await measureAggregation(isLong ? 200 : 8);
    expect(figures.isExact).to.equal(true);
    expect(figures.messagesWithOne).to.be.within(1.5, 2.5);
    expect(figures.messagesWithAll).to.be.at.most(figures.messagesWithOne);
  });

  it('asks every 30 s at rest, and every 2 s while a tab watches or a goal is missed', () =>
    withTabs({ count: 2 }, async ({ simulation, managers }) => {
      const other = managers.find(({ isHost }) => !isHost)!;
      let count = 0;
      other.ring.intercept({
        request: ({ handler }, next) => (handler === HANDLERS.round && count++, next()),
      });
      const roundsInAMinute = async (): Promise<number> => {
        await simulation.sleep(32_000);
        count = 0;
        await simulation.sleep(60_000);
        return count;
      };
      const knob = new Knob(() => 7);
      for (const manager of managers) {
        knob.add(manager, { scope: 'ring', query: 'SELECT count(*) FROM tabs' });
      }
      follow(other, 'SELECT id FROM tabs').stop();
      expect(await roundsInAMinute()).to.equal(2);
      const stop = other.watch(() => {});
      expect(await roundsInAMinute()).to.be.within(29, 30);
      stop();
      knob.value = () => 20;
      expect(await roundsInAMinute()).to.be.within(29, 30);
    }));

  it('goes on after its host has crashed', () =>
    withTabs({ count: 5 }, async ({ simulation, managers }) => {
      const query = follow(
        managers.find(({ isHost }) => !isHost)!,
        'SELECT count(*) AS n FROM tabs',
      );
      await until(simulation, () => query.last?.rows[0]?.['n'] === 5, 2_000);
      simulation.crash(managers.find(({ isHost }) => isHost)!.ring);
      await until(simulation, () => query.last?.rows[0]?.['n'] === 4, 30_000);
      await simulation.sleep(10_000);
      expect(query.last).to.include({ answered: 4, unanswered: 0, isTruncated: false });
      expect(query.last!.ageMs).to.be.within(1_900, 2_100);
    }));

  it('refuses the 33rd query of a ring until another has ended', () =>
    withTabs({ count: 2 }, async ({ simulation, managers }) => {
      const [a, b] = [managers[0], managers[1]!];
      const queries = Array.from({ length: 32 }, (_, at) => follow(a, `SELECT ${at} FROM tabs`));
      expect((await refusal(() => follow(a, 'SELECT id FROM tabs'))).code).to.equal('limit');
      await until(simulation, () => queries.every(({ last }) => last));
      let error: ManagementError | undefined;
      b.query('SELECT id FROM tabs', () => {}, { onError: refused => (error = refused) });
      await until(simulation, () => error?.code === 'limit', 1_000);
      queries[0]!.stop();
      await simulation.sleep(8_000);
      const late = follow(b, 'SELECT id FROM tabs');
      await until(simulation, () => late.last?.rows.length === 2, 2_000);
    }));

  it('marks results that exceed a message, and spares the small ones', () => {
    const manage = () => ({ attributes: () => ({ text: 'é'.repeat(256), id: 'forged' }) });
    return withTabs({ count: 4, manage }, async ({ simulation, managers }) => {
      const columns = Array.from({ length: 30 }, (_, at) => `text AS c${at}`).join();
      const large = follow(managers[0], `SELECT ${columns} FROM tabs`);
      const small = follow(managers[1]!, 'SELECT id, role, links > 0 AS isLinked FROM tabs');
      await until(simulation, () => Boolean(large.last && small.last));
      expect(large.last!.isTruncated).to.equal(true);
      expect(large.last!.rows).to.have.length.within(1, 3);
      const rows = managers.map(({ ring }) => ({ id: ring.id, role: 'member', isLinked: true }));
      expect(small.last).to.deep.include({ rows, isTruncated: false });
    });
  });
});
