import { withTimeout, type WaitOptions } from '../../../kit/waiting.ts';
import { TabringError, type Tabring } from '../../../index.ts';
import { checks } from '../errors.ts';
import { peerOf } from './address.ts';
import { keyOf, parseClaim } from './claim.ts';
import { LEVELS, type TreeNode } from './contract.ts';
import type { Address, Description, Row } from './messages.ts';
import { requestDescription } from './ring-network.ts';

/** A relay that is slower than this is drawn without its children. */
const TIMEOUT_MS = 1_000;
const PARALLEL_REQUESTS = 16;

export interface ReadTreeOptions extends WaitOptions {
  /** The most nodes in the result, 1 to 2,000. Higher nodes come first. Default 100. */
  readonly nodesMax?: number;
}

type Drawn = TreeNode & { readonly children: TreeNode[] };

/**
 * Reads the top of a stream's tree, with one request to each relay in it. Resolves to null if the
 * name has no source, or the source does not answer.
 */
export async function readTree(
  ring: Tabring,
  name: string,
  options: ReadTreeOptions = {},
): Promise<TreeNode | null> {
  const { nodesMax = 100 } = checks.wait(options);
  checks.number('nodesMax', nodesMax, [1, 2_000]);
  const { environment } = checks.ring(ring);
  const key = keyOf(name);
  return withTimeout(environment, options, TabringError, signal =>
    read(ring, key, nodesMax, signal),
  );
}

async function read(
  ring: Tabring,
  key: string,
  nodesMax: number,
  signal: AbortSignal,
): Promise<TreeNode | null> {
  const source = parseClaim(await ring.get(key, { signal }))?.source;
  const top = source ? await describe(ring, source, signal) : null;
  if (!top) return null;
  const root = nodeOf(top.self);
  // A viewer that is moving has two parents for a moment.
  const seen = new Set([root.id]);
  const relays: Drawn[] = [];
  const addChildren = (parent: Drawn, description: Description | null): void => {
    for (const row of description?.children ?? []) {
      if (seen.has(row.address) || seen.size >= nodesMax) continue;
      seen.add(row.address);
      const child = nodeOf(row);
      parent.children.push(child);
      if (row.viewers > 0) relays.push(child);
    }
  };
  addChildren(root, top);
  while (relays.length > 0 && seen.size < nodesMax) {
    const batch = relays.splice(0, PARALLEL_REQUESTS);
    const replies = await Promise.all(batch.map(({ id }) => describe(ring, id, signal)));
    for (const [i, relay] of batch.entries()) addChildren(relay, replies[i] ?? null);
  }
  return root;
}

async function describe(
  ring: Tabring,
  address: Address,
  signal: AbortSignal,
): Promise<Description | null> {
  try {
    return await requestDescription(ring, address, { timeoutMs: TIMEOUT_MS, signal });
  } catch (error) {
    if (!(error instanceof TabringError) || signal.aborted) throw error;
    return null; // The node has gone since its parent heard of it.
  }
}

function nodeOf({ address, profile, isLocal, viewers }: Row): Drawn {
  const { delayMs, places, spare } = profile;
  const peer = peerOf(address);
  const level = LEVELS[profile.level] ?? 'full';
  return { id: address, peer, level, delayMs, places, spare, isLocal, viewers, children: [] };
}
