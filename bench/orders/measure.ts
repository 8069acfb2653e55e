import { median, quantile } from '../quantile.ts';
import { table, tell, whole } from '../table.ts';
import { SHARES } from './clerk.ts';
import { hasFailed, runOrders, type OrderCall, type OrdersResult } from './run.ts';

const SHOP = { districtCount: 10, customerCount: 30, productCount: 1_000 };
const WORK = { clerkCount: 8, callCount: 25, pauseMs: 2_000 };

function rowOf(kind: string, calls: readonly OrderCall[]): string[] {
  const failed = calls.filter(hasFailed);
  const codes = [...new Set(failed.map(({ end }) => end))].join(', ');
  const trips = calls.flatMap(({ end, tripCount }) => (end === 'done' ? tripCount : []));
  const figures = [median(trips), quantile(trips, 0.9), quantile(trips, 1)];
  return [
    kind,
    `${failed.length} of ${calls.length}${codes && ` (${codes})`}`,
    ...figures.map(figure => (trips.length > 0 ? whole(figure) : '')),
    kind === 'new order' ? 'none fails; at most 6 round trips' : 'none fails',
  ];
}

/** The order system with the seeds from 1 on. */
export async function measure(seedCount: number): Promise<string> {
  const results: OrdersResult[] = [];
  for (let seed = 1; seed <= seedCount; seed++) {
    tell(`seed ${seed}`);
    results.push(await runOrders({ ...SHOP, ...WORK, seed }));
  }
  const calls = results.flatMap(result => result.calls);
  const rows = Object.keys(SHARES).map(kind =>
    rowOf(
      kind,
      calls.filter(call => call.kind === kind),
    ),
  );
  const head = ['call', 'failed', 'round trips: median', '90 %', 'most', 'target'];
  const broken = new Set(results.flatMap(({ brokenRules }) => brokenRules));
  const books =
    broken.size === 0
      ? 'The books agree in every run.'
      : `The books break these rules: ${[...broken].join('; ')}.`;
  return `${table(head, rows)}\n\n${books}`;
}
