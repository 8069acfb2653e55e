import { deleteDB, openDB } from 'idb';
import { BLOCKS } from './blocks.ts';
import { JOURNAL } from './journal.ts';
import type { PeerDatabase } from './peer-database.ts';
import { readNow } from './read-records.ts';

/** An empty database that exists only for a moment. */
const SCRATCH_NAME = 'tabring-reclaim';

/** LevelDB compacts a file after about so many reads that have searched it in vain. */
const MISS_COUNT = 150;

/** Each round but the last moves deletions down one level of LevelDB. */
const ROUND_COUNT = 5;
const ROUND_PAUSE_MS = 250;

/** Without writes, there is little new to reclaim. */
const REST_MS = 60_000;

/**
 * Makes Chromium free the room of deleted and replaced values. It keeps small values in LevelDB, and counts them against
 * the quota until a compaction. Only writes start one, and a full store is refused these. But deleting a database
 * compacts the latest writes, and repeated reads of a missing key compact the older files. Other browsers are not harmed.
 */
export class Reclaimer {
  readonly #database: () => PeerDatabase | null;
  #dueCount = 0;
  #isRunning = false;
  #startMs = -Infinity;
  #hasWritten = false;
  #hasBeenFull = false;

  /** `database` returns null while the store is not connected. */
  constructor(database: () => PeerDatabase | null) {
    this.#database = database;
  }

  /** Any write may have replaced values, also one that only compacts the journal. */
  onWritten(): void {
    this.#hasWritten = true;
  }

  onRefusal(): void {
    if (this.#hasWritten || performance.now() - this.#startMs > REST_MS) this.start();
  }

  /**
   * Many small values are gone. A store that was full is still near its quota, and may have taken their deletion without a
   * refusal. Any other store leaves the work to Chromium.
   */
  onShrunk(): void {
    if (this.#hasBeenFull) this.start();
  }

  /** Runs all rounds from now on, also if some are under way. */
  start(): void {
    this.#hasBeenFull = true;
    this.#startMs = performance.now();
    this.#hasWritten = false;
    this.#dueCount = ROUND_COUNT;
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#run()
      .catch(() => {}) // The store stays full, and its next write reports that.
      .finally(() => (this.#isRunning = false));
  }

  async #run(): Promise<void> {
    const missing = Array<number>(MISS_COUNT).fill(-1);
    while (this.#dueCount-- > 0 && this.#database()) {
      (await openDB(SCRATCH_NAME)).close();
      await deleteDB(SCRATCH_NAME);
      // Files that were compacted during a read stay until the next compaction, and double the usage.
      if (this.#dueCount === 0) return;
      for (const table of [JOURNAL, BLOCKS, 'items', 'transactions'] as const) {
        const database = this.#database();
        if (database) await readNow(database, table, missing);
      }
      await new Promise(resolve => setTimeout(resolve, ROUND_PAUSE_MS));
    }
  }
}
