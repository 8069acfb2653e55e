import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import { announceStore } from '../../runtime/lifecycle/siblings.ts';
import { checkBrowser } from '../../runtime/platform.ts';
import type { Session } from '../../runtime/session-contract.ts';
import type { PeerStore } from '../../runtime/store/peer-store.ts';
import { makeStoreOf } from '../../runtime/store/store-claims.ts';
import { STORE_FILE_TYPE } from '../../runtime/store/store-file.ts';
import { isPeerIdOfStore } from '../../runtime/store/store-name.ts';
import {
  exportStore,
  importStore,
  isPortable,
  openFile,
  type ImportOptions,
} from '../../runtime/store/transfer.ts';
import { checkNetwork, invalid, secretOf } from '../arguments.ts';
import { closedNetworkOf, storedNameOf } from '../platform/page-platform.ts';

/** See `Tabring.export`. */
export async function exportPeer(
  store: PeerStore | null,
  session: Session | null,
  network: string,
): Promise<Blob> {
  // The own store of a sibling is empty.
  const held = await session?.readHolder();
  if (held) return fileOf(await exportStore({ read: async () => held }, { network, session }));
  if (!store) throw new TabringError('store-failed', 'the store is not open');
  if (!isPortable(store)) {
    throw invalid('a custom store must have a read method to be exported');
  }
  return fileOf(await exportStore(store, { network, session }));
}

function fileOf(bytes: Uint8Array): Blob {
  return new Blob([bytes as Uint8Array<ArrayBuffer>], { type: STORE_FILE_TYPE });
}

/** See `Tabring.import`. */
export async function importPeer(file: Blob | Uint8Array, options: ImportOptions): Promise<PeerId> {
  checkBrowser();
  const checked = await checkImport(options);
  const bytes = await bytesOf(file);
  const { network } = checked;
  const { peer } = openFile(bytes, checked);
  if (!isPeerIdOfStore(peer)) {
    throw invalid('the file has a custom peer id, which cannot be imported into IndexedDB');
  }
  await storedNameOf(
    { network: options.network, secret: options.secret ?? null },
    { isCreating: true },
  );
  await makeStoreOf({ network, peer, make: store => importStore(bytes, store, checked) });
  announceStore(network, peer);
  return peer;
}

async function checkImport(options: ImportOptions): Promise<Omit<ImportOptions, 'secret'>> {
  const { network: given, replicas = 'keep' } = options;
  if (replicas !== 'keep' && replicas !== 'relearn') {
    throw invalid("replicas must be 'keep' or 'relearn'");
  }
  const name = checkNetwork(given);
  const network = (await closedNetworkOf(name, secretOf(options)))?.network ?? name;
  return { network, replicas };
}

async function bytesOf(file: unknown): Promise<Uint8Array> {
  if (file instanceof Uint8Array) return file;
  if (!(file instanceof Blob)) {
    throw invalid('file must be a Blob or a Uint8Array');
  }
  try {
    return new Uint8Array(await file.arrayBuffer());
  } catch (cause) {
    throw new TabringError('invalid-argument', 'the file cannot be read', { cause });
  }
}
