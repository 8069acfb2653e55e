import { TabringError, type Pipe, type PipePriority, type Tabring } from '../../../src/index.ts';
import { cellFaults, Simulation, type SimulationOptions } from '../../../src/simulation/index.ts';
import { isLong } from '../../support/scale.ts';

export const KIB = 1024;
export const JOIN = { network: 'pipes', role: 'member' } as const;

/** A round trip of 50 ms. */
const NETWORK = { latency: { type: 'uniform', minMs: 24, maxMs: 26 } } as const;

/** The whole peer, for scenarios that use the store or count the ring's bytes. Others run without, which is faster. */
export const WHOLE: Partial<SimulationOptions> = { hasCodec: true, config: {} };
const LEAN: Partial<SimulationOptions> = isLong
  ? {}
  : { hasCodec: false, config: { hasReplicas: false } };

export type World = { readonly simulation: Simulation; readonly rings: readonly Tabring[] };

/** Runs a scenario on a settled ring of simulated tabs. Resolves to the hash of its trace. */
export async function simulate(
  tabCount: number,
  scenario: (world: World) => Promise<void>,
  options: Partial<SimulationOptions> = {},
): Promise<string> {
  const simulation = new Simulation({
    seed: 1,
    slotCount: 16,
    network: NETWORK,
    ...LEAN,
    ...options,
  });
  const run = async (): Promise<void> => {
    const rings: Tabring[] = [];
    while (rings.length < tabCount) rings.push(await simulation.join(JOIN));
    await simulation.sleep(2_000);
    while (cellFaults(simulation).length > 0) await simulation.sleep(100);
    await scenario({ simulation, rings });
  };
  await simulation.drive(run, { withinMs: 3_600_000 });
  return simulation.traceHash;
}

/** Opens a pipe, and returns both of its ends. */
export async function openPipe(
  from: Tabring,
  to: Tabring,
  priority: PipePriority = 'bulk',
): Promise<[near: Pipe, far: Pipe]> {
  let far: Pipe | undefined;
  const name = `test/${from.id}`;
  const stop = to.accept(name, pipe => void (far = pipe));
  const near = await from.connect(to.id, name, { priority }).finally(stop);
  return [near, far!];
}

/** The code of the error with which the work fails; `ok` if it does not. */
export async function codeOf(work: Promise<unknown> | (() => unknown)): Promise<string> {
  try {
    await (typeof work === 'function' ? work() : work);
    return 'ok';
  } catch (error) {
    if (error instanceof TabringError) return error.code;
    throw error;
  }
}

export async function readAll(pipe: Pipe): Promise<Uint8Array[]> {
  const messages = [];
  for await (const message of pipe) messages.push(message);
  return messages;
}

/** Keeps the pipe full until it ends. */
export async function flood(pipe: Pipe, messageBytes = 16 * KIB): Promise<void> {
  const message = new Uint8Array(messageBytes);
  while (pipe.send(message)) await codeOf(pipe.ready);
}

/** Reads until the pipe ends, and counts. */
export function drain(pipe: Pipe): { readonly bytes: number } {
  const count = { bytes: 0 };
  void codeOf(async () => {
    for await (const message of pipe) count.bytes += message.length;
  });
  return count;
}

/** The rate of each counter over this time, in kbit/s. */
export async function kbpsOf(
  simulation: Simulation,
  counts: readonly { readonly bytes: number }[],
  durationMs: number,
): Promise<number[]> {
  const before = counts.map(({ bytes }) => bytes);
  await simulation.sleep(durationMs);
  return counts.map(({ bytes }, i) => (8 * (bytes - before[i]!)) / durationMs);
}

export function isLinked(a: Tabring, b: Tabring): boolean {
  return a.snapshot().links.some(({ peer, state }) => peer === b.id && state === 'open');
}
