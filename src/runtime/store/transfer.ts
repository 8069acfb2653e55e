import { TabringError } from '../../core/kernel/errors.ts';
import { SETTLED_PREFIX } from '../../core/transaction/ledger.ts';
import { CASES_LOST_KEY } from '../../core/transaction/transaction-records.ts';
import { LAST_WORDS_KEY } from '../../core/replication/views/last-words-message.ts';
import { FORGOTTEN_KEY } from '../../core/replication/views/slot-records.ts';
import type { Session } from '../session-contract.ts';
import { withLogCopy } from './log-export.ts';
import type { PortableStore, PeerStore, StoreRecord } from './peer-store.ts';
// Imported from the module that a joining page loads: otherwise bundlers would create another file for the shared
// code.
import { readStoreFile, writeStoreFile, type StoreFile } from './store-file.ts';

export interface ImportOptions {
  /** The file must be of this network. */
  readonly network: string;
  /** The secret of a closed network. */
  readonly secret?: string | Uint8Array;
  /**
   * How the peer treats the replicas in the file. `keep`, the default: they are current, because the peer did nothing
   * after the export, or because only files are left of its network. `relearn`: the peer continued after the export,
   * so other peers may know of promises and values that are not in the file. It then serves no replica until it has
   * compared it with those of the other peers, and does not rely on any vote or acceptance of its own in
   * transactions.
   */
  readonly replicas?: 'keep' | 'relearn';
}

export function isPortable(store: PeerStore): store is PortableStore {
  return 'read' in store && 'restore' in store;
}

/**
 * Exports all durable data of an open store as a file. The peer may continue meanwhile. Rejects with `TabringError`
 * `store-failed` or `superseded`.
 */
export async function exportStore(
  store: Pick<PortableStore, 'read'>,
  { network, session = null }: { readonly network: string; readonly session?: Session | null },
): Promise<Uint8Array> {
  const image = await withLogCopy(await store.read(), session);
  return writeStoreFile({ ...image, network, madeAtMs: Date.now() });
}

/**
 * Creates the store of the same peer from a file, with which the peer can return. The store must not exist yet. Its
 * incarnation is higher than that of the file and any that the peer can have reached since: if the old run still
 * exists elsewhere, peers that have met the new run refuse the old one.
 *
 * Rejects with `TabringError` `invalid-argument` for a file that cannot be read or is of another network,
 * `store-failed` for a store that is there already or another peer's, `store-full`. In these cases nothing is
 * written.
 */
export async function importStore(
  bytes: Uint8Array,
  store: PortableStore,
  options: ImportOptions,
): Promise<void> {
  const file = openFile(bytes, options);
  await store.restore(contentOf(file, options));
}

/** Reads the file, and checks that it is of this network. Throws `TabringError` `invalid-argument`. */
export function openFile(bytes: Uint8Array, { network }: ImportOptions): StoreFile {
  const file = readStoreFile(bytes);
  if (file.network === network) return file;
  const text = `the file belongs to the network ${JSON.stringify(file.network)}`;
  throw new TabringError('invalid-argument', text);
}

function contentOf(file: StoreFile, { replicas = 'keep' }: ImportOptions) {
  const { peer, incarnation, records, damaged } = file;
  const isUnsure = replicas === 'relearn' || damaged.some(({ key }) => key === null);
  const lost = damaged.flatMap(({ table, key }) => (key === null ? [] : [unknown({ table, key })]));
  const kept = records.map(one => (isUnsure && isPromise(one) ? unknown(one) : one));
  if (isUnsure) lost.push(unknown({ table: 'transactions', key: CASES_LOST_KEY }));
  return {
    peer,
    // Each run raises the incarnation by one, and there is never a run every millisecond.
    incarnation: Math.max(incarnation, Date.now()),
    records: [...kept, ...lost],
  };
}

/** Whether the record contains a promise of the peer. Settled transactions stay settled. */
function isPromise({ table, key }: StoreRecord): boolean {
  const isSettled = key.startsWith(SETTLED_PREFIX);
  const isOfTransaction = table === 'transactions' && !isSettled && key !== CASES_LOST_KEY;
  // The peer may have made promises in later views of a slot that it took for lost, and may have met peers again that
  // had said goodbye.
  const isOfOthers = table === 'meta' && (key === FORGOTTEN_KEY || key === LAST_WORDS_KEY);
  return table === 'cells' || isOfTransaction || isOfOthers;
}

/** Replaces a record by one without a value: the peer then knows that a record existed, but not its content. */
function unknown({ table, key }: Pick<StoreRecord, 'table' | 'key'>): StoreRecord {
  return { table, key, value: null };
}
