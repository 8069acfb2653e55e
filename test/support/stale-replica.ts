import type { Tabring } from '../../src/index.ts';
import type { Simulation, SimulationOptions } from '../../src/simulation/index.ts';
import { withRings } from './world.ts';

/** Writes `'old'` and then `'new'` to the key. The test's tab misses the second commit. */
type MakeStale = (key: string) => Promise<void>;

/** Runs a test in one of three tabs, each of which has a replica of every key. */
export function withStaleReplica(
  test: (ring: Tabring, makeStale: MakeStale, sim: Simulation) => Promise<void>,
): Promise<void> {
  let cut: { readonly from: string; readonly to: string } | null = null;
  const tamper: SimulationOptions['tamper'] = (host, to, message) => {
    const isCommit =
      message.type === 'route.forward' &&
      /^transaction\.(prepare|accept|decide)$/.test(message.payload.type);
    return isCommit && host.id === cut?.from && to === cut.to ? null : message;
  };
  return withRings({ count: 3, degree: 3, tamper }, ([writer, ring], sim) => {
    const makeStale: MakeStale = async key => {
      await writer.put(key, 'old');
      await sim.sleep(500);
      cut = { from: writer.id, to: ring.id };
      await writer.put(key, 'new');
    };
    return test(ring, makeStale, sim);
  });
}
