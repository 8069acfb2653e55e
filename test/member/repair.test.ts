import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { StoreGuard } from '../../member/store/guard.ts';
import { DATABASES, namesIn } from '../../member/store/layout.ts';
import { fileNameOf } from '../../member/store/leveldb.ts';
import { repairFolder } from '../../member/store/repair.ts';
import { logOf, tableOf } from './leveldb-files.ts';

const BROWSER = 150;
const MANIFEST = 'MANIFEST-000001';
const TABLE = tableOf(Buffer.of(0, 1, 2, 107, 0, 20, 0, 0, 0, 0, 1, 0, 0, 0), 0);
const LOG = logOf([Buffer.alloc(100)]).file;

/** A data folder whose LevelDB changes its files as the browser would. It begins with table 4 and log 5. */
class Folder {
  readonly data = mkdtempSync(join(tmpdir(), 'tabring-repair-'));
  readonly levelDb = join(this.data, DATABASES, 'http_member.localhost_0.indexeddb.leveldb');
  readonly #edits: Buffer[] = [];

  constructor() {
    mkdirSync(this.levelDb, { recursive: true });
    writeFileSync(join(this.levelDb, 'CURRENT'), `${MANIFEST}\n`);
    this.#add(4, 5);
  }

  /** Replaces a table with a new one. */
  compact(from: number, to: number): void {
    this.#add(to, null, [6, 0, from]);
    rmSync(join(this.levelDb, fileNameOf(from, 'ldb')));
  }

  /** Moves the writes of a log into a table, and begins the next log. */
  flush(log: number, table: number): void {
    this.#add(table, table - 1);
    rmSync(join(this.levelDb, fileNameOf(log, 'log')));
  }

  #add(table: number, log: number | null, otherFields: readonly number[] = []): void {
    writeFileSync(join(this.levelDb, fileNameOf(table, 'ldb')), TABLE);
    if (log !== null) writeFileSync(join(this.levelDb, fileNameOf(log, 'log')), LOG);

    const logField = log === null ? [] : [2, log];
    this.#edits.push(Buffer.of(...logField, ...otherFields, 7, 0, table, TABLE.length, 0, 0));

    // The file stays the same one, so its link grows too.
    writeFileSync(join(this.levelDb, MANIFEST), logOf(this.#edits).file);
  }
}

describe('the repair of a database that the browser has erased', () => {
  let folder: Folder;
  let guard: StoreGuard;

  beforeEach(async () => {
    folder = new Folder();
    guard = new StoreGuard(folder.data, assert.fail);
    await guard.admit(BROWSER);
  });

  afterEach(() => rmSync(folder.data, { recursive: true }));

  /** Returns the tables and logs with which the peer starts again. */
  async function eraseAndRepair(): Promise<string[]> {
    rmSync(join(folder.data, DATABASES), { recursive: true });
    await assert.rejects(guard.look(), /the browser has erased/);

    await repairFolder(folder.data, { report: () => {}, confirmLoss: () => Promise.resolve() });
    await new StoreGuard(folder.data, assert.fail).admit(BROWSER);

    return namesIn(folder.levelDb).filter(name => /^\d/.test(name));
  }

  it('puts the files back that a single look has seen', async () => {
    assert.deepEqual(await eraseAndRepair(), ['000004.ldb', '000005.log']);
  });

  it('returns to the old table if the new one of a compaction has no link yet', async () => {
    folder.compact(4, 6);

    assert.deepEqual(await eraseAndRepair(), ['000004.ldb', '000005.log']);
  });

  it('returns to the old log if the table that was made from it has no link yet', async () => {
    folder.flush(5, 7);

    assert.deepEqual(await eraseAndRepair(), ['000004.ldb', '000005.log']);
  });

  it('keeps each edit of the manifest whose files have links', async () => {
    folder.compact(4, 6);
    await guard.look();
    const linked = readFileSync(join(folder.levelDb, MANIFEST));
    folder.compact(6, 7);

    assert.deepEqual(await eraseAndRepair(), ['000004.ldb', '000005.log', '000006.ldb']);
    assert.deepEqual(readFileSync(join(folder.levelDb, MANIFEST)), linked);
  });
});
