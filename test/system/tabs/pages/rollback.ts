import { HISTORIES_KEY } from '../../../../src/core/replication/lineage/histories.ts';
import type { History } from '../../../../src/core/replication/lineage/lineage-message.ts';
import { Tabring, type JoinOptions } from '../../../../src/index.ts';
import { RECOVERIES } from '../../../../src/kit/recoveries.ts';
import { readStoreFile } from '../../../../src/runtime/store/store-file.ts';
import { retiredStores } from '../../../../src/snapshots/index.ts';

const bytesOf = async (file: Blob): Promise<Uint8Array> => new Uint8Array(await file.arrayBuffer());

const page = {
  ring: null as unknown as Tabring,
  problems: [] as string[],

  async join(options: Partial<JoinOptions>): Promise<void> {
    page.ring = await Tabring.join({ ...options, network: 'shop', role: 'member' });
    page.ring.on('problem', ({ error }) => page.problems.push(error.code));
  },

  /** Whether this browser's own store has the text, and knows that the peer's present run has written. */
  async hasStored(text: string): Promise<boolean> {
    const file = await page.ring.export();
    const { records } = readStoreFile(await bytesOf(file));
    const known = records.find(({ key }) => key === HISTORIES_KEY)?.value as History[] | undefined;
    return (known?.[0]?.count ?? 0) > 0 && (await file.text()).includes(text);
  },

  /** The records that make gateways wait for a review. */
  async recoveryCount(): Promise<number> {
    return (await page.ring.partition(RECOVERIES).range({})).entries.length;
  },

  async kept(): Promise<number[]> {
    const [store] = await retiredStores(page.ring);
    return [...(await bytesOf(await store!.export()))];
  },
};

declare global {
  var rollback: typeof page;
}

globalThis.rollback = page;
