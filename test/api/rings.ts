import { Tabring, type JoinOptions } from '../../src/index.ts';

const open: Tabring[] = [];

/** Joins a network of its own, unless `options` name one, with a store that is gone with the page. */
export async function join(options: Partial<JoinOptions> = {}): Promise<Tabring> {
  const network = `api-${crypto.randomUUID()}`;
  const ring = await Tabring.join({ network, store: 'memory', ...options });
  open.push(ring);
  return ring;
}

/** Two peers of a network of their own. */
export async function pair(): Promise<[Tabring, Tabring]> {
  const first = await join();
  return [first, await join({ network: first.network })];
}

/** For `afterEach`: all that `join` gave leave. */
export async function leaveAll(): Promise<void> {
  await Promise.all(open.splice(0).map(ring => ring.leave({ timeoutMs: 2_000 })));
}
