import { isDeepStrictEqual } from 'node:util';
import type { QueryResult } from '../../../src/services/management/index.ts';
import { until, withTabs } from './tabs.ts';

const QUERY_COUNT = 32;

const PERIOD_MS = 2_000;
const ZONES = ['eu/home', 'eu/office', 'us/home', 'us/office'];

export interface AggregationFigures {
  readonly tabCount: number;
  /** Whether all 32 results equal those computed from the tabs' attributes, and cover all tabs. */
  readonly isExact: boolean;
  /** The messages of `ask` for each tab and round, with one query and with 32. */
  readonly messagesWithOne: number;
  readonly messagesWithAll: number;
}

const zoneOf = (index: number): string => ZONES[index % ZONES.length]!;
const playersOf = (index: number): number => (index * 37) % 101;

const sqlOf = (least: number): string =>
  `SELECT zone(2) AS site, count(*) AS n, sum(players) AS total, max(players) AS most
   FROM tabs WHERE players >= ${least} GROUP BY site`;

function expectedRows(tabCount: number, least: number): unknown[] {
  const all = Array.from({ length: tabCount }, (_, index) => index);
  return ZONES.flatMap(site => {
    const players = all
      .filter(index => zoneOf(index) === site && playersOf(index) >= least)
      .map(playersOf);
    const total = players.reduce((a, b) => a + b, 0);
    return players.length > 0
      ? [{ site, n: players.length, total, most: Math.max(...players) }]
      : [];
  });
}

/** Runs one standing query and then 32 on calm simulated tabs. */
export function measureAggregation(tabCount = 1_000): Promise<AggregationFigures> {
  const manage = (index: number) => ({
    zone: `${zoneOf(index)}/${index}`,
    attributes: () => ({ players: playersOf(index) }),
  });
  return withTabs(
    { count: tabCount, manage, simulation: { hasCodec: false } },
    async ({ simulation, managers }) => {
      const results = new Map<number, QueryResult>();
      let [messageCount, roundCount] = [0, 0];
      simulation.onSend.push(
        (_, { type }) => void (type.startsWith('broadcast.') && messageCount++),
      );
      const messagesWith = async (queryCount: number): Promise<number> => {
        for (let least = results.size; least < queryCount; least++) {
          managers[(least + 1) % tabCount]!.query(sqlOf(least), result => {
            results.set(least, result);
            if (least === 0) roundCount++;
          });
        }
        await until(simulation, () => results.size === queryCount);
        await simulation.sleep(PERIOD_MS / 2);
        // The window begins and ends between two rounds.
        const seenCount = roundCount;
        await until(simulation, () => roundCount > seenCount);
        await simulation.sleep(PERIOD_MS * 0.6);
        messageCount = 0;
        await simulation.sleep(PERIOD_MS);
        return messageCount / tabCount;
      };
      const messagesWithOne = await messagesWith(1);
      const messagesWithAll = await messagesWith(QUERY_COUNT);
      const isExact = [...results].every(
        ([least, { rows, answered, unanswered }]) =>
          answered === tabCount &&
          unanswered === 0 &&
          isDeepStrictEqual(rows, expectedRows(tabCount, least)),
      );
      return { tabCount, isExact, messagesWithOne, messagesWithAll };
    },
  );
}
