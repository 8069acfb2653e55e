import type { CheckedOptions } from '../../api/options.ts';
import {
  closedNetwork,
  closedNetworkFrom,
  type ClosedNetwork,
} from '../../runtime/closed-network.ts';
import type { TabKeys } from '../../runtime/secrets/change-secret.ts';
import { parseSecret } from '../../runtime/secrets/generated-secret.ts';
import { secretChanged, standingOf, type KeyMemory } from '../../runtime/secrets/key-memory.ts';
import { unlock } from '../../runtime/secrets/unlock.ts';
import type { SessionWorld } from './page-world.ts';
import { never, type Page } from './page.ts';

/** A simulation has one network, so its first secret skips the costly derivation. */
const FIRST = closedNetworkFrom(new Uint8Array(32));

export function isFirstSecret({ keyId }: ClosedNetwork): boolean {
  return keyId === FIRST.keyId;
}

/** The keys of a simulated page. Rejects unless its secret may open the stores of its browser. */
export async function keysOf(
  world: SessionWorld,
  page: Page,
  { network, secret, store }: CheckedOptions,
): Promise<TabKeys> {
  const disk = world.browserData(page);
  const memory: KeyMemory = {
    get remembered() {
      return (disk.get('keys') as KeyMemory['remembered'] | undefined) ?? null;
    },
    set remembered(value) {
      if (!page.isOver) disk.set('keys', value);
    },
  };
  const { environment } = page;
  const locks = locksOf(disk, page);
  const keys = { closed: FIRST, memory, mayRemember: store !== 'memory', environment, locks };
  if (secret === null || !parseSecret(network, secret)?.name) {
    if (standingOf(FIRST, memory) === 'superseded') throw secretChanged();
    return keys;
  }
  const { connect } = world.vaultSite(page, { config: {}, hasDisk: false, ownRun: () => null });
  const closed = await closedNetwork(network, secret);
  return { ...keys, closed: await unlock(closed, { ...keys, connect }, never()) };
}

/** A page holds a lock of its browser until its work ends, or the page itself. */
function locksOf(disk: Map<string, unknown>, page: Page): TabKeys['locks'] {
  return {
    async request(name, _, work) {
      if ((disk.get(name) as Page | undefined)?.isOver === false) return work(null);
      disk.set(name, page);
      return work({ name }).finally(() => {
        if (disk.get(name) === page) disk.delete(name);
      });
    },
  };
}
