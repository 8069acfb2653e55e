import * as v from 'valibot';
import { asService } from '../../../kit/transactions.ts';
import { TabringError, type Tabring } from '../../../index.ts';
import { checks, StreamError } from '../errors.ts';
import { address, type Address } from './messages.ts';
import { requestDescription } from './ring-network.ts';
import type { Claim } from './viewer-node.ts';

const NAME_LENGTH_MAX = 200;
const EPOCH_MAX = 0xffff_ffff;
/** A source that does not answer within this time loses its name. */
const ALIVE_TIMEOUT_MS = 2_000;
const GONE_CODES = new Set(['no-handler', 'unreachable', 'timeout', 'outcome-unknown']);

const claim = v.object({
  epoch: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(EPOCH_MAX - 1)),
  source: v.nullable(address),
  kbps: v.pipe(v.number(), v.finite(), v.minValue(0)),
});

/** The key that holds the claim of a name. Throws `invalid-argument` for an invalid name. */
export function keyOf(name: unknown): string {
  if (typeof name === 'string' && name.length > 0 && name.length <= NAME_LENGTH_MAX) {
    return `tabring/streams/${name}`;
  }
  throw checks.refusal('stream name', `a string of 1 to ${NAME_LENGTH_MAX} characters`, name);
}

/** The claim in a stored value. Anything else counts as no claim. */
export function parseClaim(value: unknown): Claim | null {
  return v.is(claim, value) ? value : null;
}

export function taken(name: string): StreamError {
  return new StreamError('taken', `another tab is publishing the stream ${JSON.stringify(name)}`);
}

/** Returns the epoch for a new source of this name. Throws `taken` if the current source answers. */
export async function nextEpoch(
  ring: Tabring,
  name: string,
  options: { readonly signal?: AbortSignal },
): Promise<{ readonly epoch: number; readonly previous: Claim | null }> {
  const previous = parseClaim(await ring.get(keyOf(name), options));
  if (previous?.source && (await isAlive(ring, previous.source, options.signal))) throw taken(name);
  // The clock keeps epochs growing even if the ring has lost the key.
  const seconds = Math.floor(ring.environment.wallMs() / 1_000) % 0xf000_0000;
  return { epoch: Math.max((previous?.epoch ?? 0) + 1, seconds), previous };
}

/** Stores the claim if `allows` accepts the current one. Resolves to whether it did. */
export function replaceClaim(
  ring: Tabring,
  name: string,
  change: { readonly next: Claim; allows(current: Claim | null): boolean; signal?: AbortSignal },
): Promise<boolean> {
  const key = keyOf(name);
  const { next, signal } = change;
  return asService(ring).transaction(
    async tx => {
      if (!change.allows(parseClaim(await tx.get(key)))) return false;
      tx.put(key, { ...next });
      return true;
    },
    signal ? { signal } : {},
  );
}

async function isAlive(ring: Tabring, source: Address, signal?: AbortSignal): Promise<boolean> {
  try {
    await requestDescription(ring, source, { timeoutMs: ALIVE_TIMEOUT_MS, signal });
    return true;
  } catch (error) {
    if (!(error instanceof TabringError)) throw error;
    if (error.code === 'busy') return true;
    if (GONE_CODES.has(error.code)) return false;
    throw error;
  }
}
