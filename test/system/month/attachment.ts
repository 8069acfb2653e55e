import type { Files } from '../../../src/services/files/index.ts';
import { bytesOf, isSame, sample } from '../../services/files/world.ts';
import type { History } from './history.ts';

const KEY = 'handbook';

/** Larger than a file that lies in the ring itself. */
const CONTENT = sample(5_000, 1);

/** A file that is pinned together with the key that names it. */
export class Attachment {
  readonly #history: History;

  constructor(history: History) {
    this.#history = history;
  }

  /** Resolves when the file has its copies. */
  async add(files: Files): Promise<void> {
    const { id } = await files.add(CONTENT);
    await files.ring.transaction(async tx => {
      await files.in(tx).pin(id, KEY);
      tx.put(KEY, id);
    });
    await files.kept(id);
  }

  async read(files: Files): Promise<void> {
    const history = this.#history;
    const id = await files.ring.get<string>(KEY);
    if (id === undefined) return history.report('the key of the file is lost');
    if (!isSame(await bytesOf(files.read(id)), CONTENT)) history.report('the file has other bytes');
    history.counts.fileReads += 1;
  }
}
