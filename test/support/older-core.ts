import { readFileSync } from 'node:fs';
import { runInThisContext } from 'node:vm';
import { gunzipSync } from 'node:zlib';
import type { PeerEnvironment } from '../../src/core/peer/contract.ts';
import type { Peer } from '../../src/core/peer/peer.ts';
import type { Simulation, SimulationOptions } from '../../src/simulation/index.ts';

type CoreOf = NonNullable<SimulationOptions['coreOf']>;

/** The build exports neither its core nor the core's second part, so both are taken where its simulator uses them. */
function load(): (environment: PeerEnvironment) => Peer {
  const packed = readFileSync(new URL('../system/releases/849a641.js.gz', import.meta.url));
  const text = gunzipSync(packed)
    .toString()
    .replace(/keeping:(\(\)=>[\w$]+\})/g, 'keeping:keeping=$1');
  const { simulation, keepingOf } = runInThisContext(
    `(() => { let keeping; ${text}; return { ...released, keepingOf: () => keeping }; })()`,
  ) as {
    simulation: { Simulation: typeof Simulation };
    keepingOf: () => unknown;
  };
  const { peer } = new simulation.Simulation({ seed: 1 }).addPeer();
  const [Core, keeping] = [peer?.constructor as typeof Peer, keepingOf()];
  return environment => new Core({ ...environment, keeping } as PeerEnvironment);
}

let create: ReturnType<typeof load> | undefined;

/** The simulator's option `coreOf` that makes every second tab run the core of release 849a641. */
export const withOlderCores: CoreOf = (host, environment) =>
  host.number % 2 === 0 ? (create ??= load())(environment) : null;
