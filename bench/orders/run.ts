import type { Tabring } from '../../src/index.ts';
import { codeOf, messageOf } from '../../src/kit/errors.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { audit, type Expected } from './audit.ts';
import { Clerk, UnknownProduct, type Kind } from './clerk.ts';
import { openShop, stockShop, type ShopSize } from './shop.ts';

export const ROUND_TRIP_MS = 50;

export interface OrdersOptions extends ShopSize {
  readonly seed: number;
  /** Each clerk has a browser of their own. */
  readonly clerkCount: number;
  /** For each clerk. */
  readonly callCount: number;
  /** The mean pause before a call. */
  readonly pauseMs: number;
}

export interface OrderCall {
  readonly kind: Kind;
  /** `'done'`, `'declined'` for an order of an unknown product, or the error's code. */
  readonly end: string;
  /** Its duration, divided by that of a round trip. */
  readonly tripCount: number;
}

export interface OrdersResult {
  readonly calls: readonly OrderCall[];
  readonly brokenRules: readonly string[];
}

export const hasFailed = ({ end }: OrderCall): boolean => end !== 'done' && end !== 'declined';

/** Lets simulated clerks work in one shop, and audits its books afterwards. */
export function runOrders(options: OrdersOptions): Promise<OrdersResult> {
  const { seed, clerkCount, callCount, pauseMs } = options;
  const latency = {
    type: 'uniform',
    minMs: 0.46 * ROUND_TRIP_MS,
    maxMs: 0.54 * ROUND_TRIP_MS,
  } as const;
  const sim = new Simulation({ seed, slotCount: 16, hasCodec: false, network: { latency } });

  async function work(ring: Tabring): Promise<OrderCall[]> {
    const [shop, random] = [openShop(ring), sim.random.fork()];
    const clerk = new Clerk(ring, shop, options, random);
    await Promise.all(Object.values(shop).map(rows => rows.ready()));
    const calls: OrderCall[] = [];
    while (calls.length < callCount) {
      await sim.sleep(2 * pauseMs * random.next());
      const [kind, startMs] = [clerk.drawKind(), sim.nowMs];
      const end = await clerk.call(kind).then(() => 'done', endOf);
      calls.push({ kind, end, tripCount: (sim.nowMs - startMs) / ROUND_TRIP_MS });
    }
    return calls;
  }

  const run = async (): Promise<OrdersResult> => {
    const join = (): Promise<Tabring> => sim.join({ network: 'shop', role: 'member' });
    const first = await join();
    const rings = [first];
    while (rings.length < clerkCount) rings.push(await join());
    await sim.sleep(10_000);
    const shop = openShop(first);
    await stockShop(shop, options);
    const calls = (await Promise.all(rings.map(work))).flat();
    await sim.sleep(5_000); // A call that has given up may still be decided.
    const expected = (kind: Kind): Expected => {
      const countOf = (end: string): number =>
        calls.filter(call => call.kind === kind && call.end === end).length;
      return [countOf('done'), countOf('done') + countOf('outcome-unknown')];
    };
    const counts = { orders: expected('new order'), payments: expected('payment') };
    return { calls, brokenRules: await audit(shop, counts) };
  };
  return sim.drive(run, { withinMs: 3_600_000 });
}

function endOf(error: unknown): string {
  return error instanceof UnknownProduct ? 'declined' : String(codeOf(error) ?? messageOf(error));
}
