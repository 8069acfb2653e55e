import { Tabring } from '../../../../src/index.ts';
import {
  collection,
  outbox,
  RowsSource,
  type Attachment,
} from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';

type Entry = { readonly id: string; readonly photo: Attachment | null };

/** An offline collection with files. With `signaling` in its address, the page uses a vault. */
async function openAlbum() {
  const signaling = new URLSearchParams(location.search).get('signaling');
  const network = { network: 'album', secret: 'the secret of this album' };
  const ring = await Tabring.join({ ...network, ...(signaling && { signaling, vault: true }) });
  const entries = collection<Entry>(ring, 'entries', { offline: true, files: ['photo'] });
  const source = new RowsSource(entries.where({}));
  source.listen(() => {});
  const files = await openFiles(ring);

  /** Resolves when the entry is saved in this browser. */
  async function add(id: string, { hasPhoto = false } = {}): Promise<void> {
    const photo = hasPhoto ? await files.add(new Blob([id.padEnd(1_500_000, '.')])) : null;
    await entries.insert({ id, photo });
  }

  return { network, ring, entries, source, files, outbox: outbox(ring), add };
}

declare global {
  interface Window {
    album: Awaited<ReturnType<typeof openAlbum>>;
  }
}

Object.assign(window, { Tabring, album: await openAlbum() });
