import type { Tab } from '../tabs/harness.ts';
import { ALBUM_COMMITTED, ALBUM_WITH_PENDING, openAlbum, type Album } from './album.ts';
import { COMMITTED, openHome, WITH_PENDING, type Home } from './home.ts';
import type { ReleasedServer } from './signaling.ts';

declare const home: Home;
declare const album: Album;

/** The application of a release, and the data that this release has stored. */
export class KeptHome {
  readonly hasAlbum: boolean;
  /** What `read` returns from the vault. */
  readonly committed: object;
  /** The same after the pending edits of the kept browser have committed, each once. */
  readonly withPending: object;

  constructor(release: ReleasedServer) {
    this.hasAlbum = release !== '68aefb55';
    this.committed = { ...COMMITTED, ...(this.hasAlbum && ALBUM_COMMITTED) };
    this.withPending = { ...WITH_PENDING, ...(this.hasAlbum && ALBUM_WITH_PENDING) };
  }

  async open(tab: Tab, place: { signaling: string; secret: string }): Promise<Tab> {
    await tab.evaluate(openHome, place);
    if (this.hasAlbum) await tab.evaluate(openAlbum);
    return tab;
  }

  async read(tab: Tab): Promise<object> {
    const ofHome = await tab.evaluate(() => home.read());
    return { ...ofHome, ...(this.hasAlbum && (await tab.evaluate(() => album.read()))) };
  }
}
