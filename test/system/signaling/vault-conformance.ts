import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { blobNameOf, recordOf } from '../../../scripts/lab/vault-client.ts';
import { hashOf } from '../../../signaling/vaults/files.ts';
import type { VaultLimits } from '../../../signaling/vaults/limits.ts';
import { OPEN_ACCESS, type Storage, type VaultLog } from '../../../signaling/vaults/storage.ts';
import { openStorage } from '../../../signaling/vaults/vaults.ts';
import {
  BLOB_BYTES_MAX,
  BLOB_COST_BYTES,
  FILE_PIECE_BYTES_MAX,
  RECORD_BYTES_MAX,
} from '../../../src/runtime/vault/frames.ts';
import type { Generation, StoredLog } from '../../../src/runtime/vault/server/stored-log.ts';
import { restarting } from './vault-restarts.ts';

/** An empty storage. Each call of the result starts the server anew, and gives its one vault. */
type Setup = (t: TestContext) => Promise<() => Promise<StoredLog>>;

/** A new folder, or the address of an empty database. */
export type NewPlace = () => string | Promise<string>;

export const DURABLE = { beginsSegment: false, isDurable: true };
export const RECORDS = [1, 2, 3, 4].map(number => recordOf(number));
export const NEXT = recordOf('next');
export const [A, B] = [blobNameOf('a'), blobNameOf('b')];
const LARGE_BLOB = recordOf('large', BLOB_BYTES_MAX);
export const PIECE = recordOf('piece', FILE_PIECE_BYTES_MAX);
/** The tokens of the vault `home`, in their order. */
export const TOKENS = ['home', 'second', 'third'].map(name => Buffer.from(name));
const MIB = 2 ** 20;

/** Opens a storage until the test ends. Unless `onError` is given, it must report no error. */
export async function storageAt(
  t: TestContext,
  place: string,
  options: VaultLimits & { onError?: (error: unknown) => void } = {},
): Promise<Storage> {
  const errors: unknown[] = [];
  const storage = await openStorage(place, { onError: error => errors.push(error), ...options });
  const close = storage.close.bind(storage);
  let closed: Promise<void> | undefined;
  storage.close = () => (closed ??= close());
  t.after(async () => {
    await storage.close();
    assert.deepEqual(errors, []);
  });
  return storage;
}

/** The vault of this name, as a tab's visit finds it. The visit never ends. */
export function logIn(storage: Storage, name = 'home'): Promise<VaultLog> {
  return new Promise((resolve, reject) => {
    const visit = async (log: VaultLog): Promise<void> => {
      await log.refresh();
      log.network = hashOf(`network ${name}`);
      resolve(log);
      await new Promise(() => {});
    };
    storage.use(hashOf(name), visit).catch(reject);
  });
}

/** Gives the log `RECORDS`, in two segments. */
export async function fill<Log extends StoredLog>(log: Log, format = 2): Promise<Log> {
  await log.open(format);
  await log.replace(RECORDS[0]!, { isEnd: false, format });
  for (const i of [1, 2, 3]) await log.append(RECORDS[i]!, { ...DURABLE, beginsSegment: i === 2 });
  return log;
}

/** Of a log, it also checks that a reader without a term finds the same. */
export async function contentsOf(generation: Generation | StoredLog) {
  const { first, last } = generation;
  const records: Uint8Array[] = [];
  while (first + records.length <= last) {
    records.push(...(await generation.read(first + records.length)));
  }
  if ('follow' in generation) {
    const followed = await generation.follow(first);
    assert.deepEqual(followed, { first, last, records: last ? await generation.read(first) : [] });
  }
  const blobs: Record<string, Uint8Array | null> = {};
  for (const name of await generation.listBlobs()) blobs[name] = await generation.getBlob(name);
  return { first, records, blobs };
}

/** Replaces the log by a staged generation with one record. */
export async function commit(log: StoredLog, tokens?: readonly Uint8Array[]): Promise<void> {
  await (await log.stage()).append(NEXT, DURABLE);
  await log.commit(tokens);
}

/** How the vault answers each of `TOKENS`. */
export const answersOf = (log: StoredLog) =>
  TOKENS.map(token => log.refusalOf(token)?.code ?? 'ok');

export const setupOf =
  (newPlace: NewPlace): Setup =>
  async t => {
    const place = await newPlace();
    let storage: Storage | undefined;
    return async () => {
      await storage?.close();
      return logIn((storage = await storageAt(t, place)));
    };
  };

/** Of calls that overlap, any may be the first. Fails unless the stored bytes are those of one of them. */
function firstOf(given: readonly Uint8Array[], stored: Uint8Array | null): Uint8Array {
  const first = given.find(bytes => stored && Buffer.compare(bytes, stored) === 0);
  assert.ok(first, 'the stored bytes are those of no call');
  return first;
}

/** What `StoredLog` promises, also if the server restarts before each step. */
export function describeStoredLog(name: string, setUp: Setup, describeRestarts = describe): void {
  const withRestarts: Setup = async t => {
    const start = await setUp(t);
    return () => restarting(start);
  };
  describeSteps(name, setUp, describe);
  describeSteps(`${name}, with a restart before each step`, withRestarts, describeRestarts);
}

function describeSteps(name: string, setUp: Setup, suite: typeof describe): void {
  type Vault = { log: StoredLog; reopen: (format?: number) => Promise<StoredLog> };
  const test = (
    title: string,
    body: (vault: Vault, start: () => Promise<StoredLog>) => Promise<void>,
  ) =>
    void it(title, async t => {
      const start = await setUp(t);
      const reopen = async (format = 1): Promise<StoredLog> => {
        const log = await start();
        await log.open(format);
        return log;
      };
      await body({ log: await reopen(2), reopen }, start);
    });

  suite(`a vault in ${name}`, () => {
    test('is empty at first', async ({ log }) => {
      assert.deepEqual([log.exists, log.format, log.noRoom, log.last], [false, 1, null, 0]);
      assert.deepEqual(await contentsOf(log), { first: 1, records: [], blobs: {} });
      assert.equal(await log.getBlob(A), null);
      await log.confirm();
    });

    test('keeps its records, and trims them', async ({ log, reopen }) => {
      await fill(log);
      assert.deepEqual((await contentsOf(log)).records, RECORDS);
      await log.trim(3);
      await log.append(NEXT, DURABLE);
      const expected = { first: 3, records: [...RECORDS.slice(2), NEXT], blobs: {} };
      assert.deepEqual(await contentsOf(log), expected);
      assert.deepEqual(await contentsOf(await reopen()), expected);
    });

    test('reads from any number, up to the size of an answer', async ({ log }) => {
      await fill(log);
      const large = [0, 1, 2, 3, 4, 5].map(seed => recordOf(seed, RECORD_BYTES_MAX));
      for (const record of large) await log.append(record, { ...DURABLE, isDurable: false });
      for (const i of large.keys()) assert.deepEqual(await log.read(5 + i), large.slice(i, i + 4));
    });

    test('raises its format and never lowers it', async ({ log, reopen }, start) => {
      await fill(log, 1);
      assert.equal((await reopen(1)).format, 1);
      await (await reopen(2)).replace(NEXT, { isEnd: false, format: 1 });
      const unopened = await start();
      assert.deepEqual([unopened.exists, unopened.format], [true, 2]);
    });

    test('keeps the first blob of a name, until it is deleted', async ({ log, reopen }) => {
      await fill(log);
      await log.putBlob(A, LARGE_BLOB);
      await Promise.all([log.putBlob(B, LARGE_BLOB), log.putBlob(B, NEXT)]);
      const first = firstOf([LARGE_BLOB, NEXT], await log.getBlob(B));

      const again = await reopen();
      await again.putBlob(A, NEXT);
      assert.deepEqual((await contentsOf(again)).blobs, { [A]: LARGE_BLOB, [B]: first });
      await again.deleteBlobs([A, blobNameOf('unknown')]);
      assert.equal(await again.getBlob(A), null);
      assert.deepEqual((await contentsOf(await reopen())).blobs, { [B]: first });
    });

    test('serves blobs before it is opened', async ({ log }, start) => {
      await (await fill(log)).putBlob(A, NEXT);
      const unopened = await start();
      await unopened.putBlob(B, NEXT);
      assert.deepEqual((await unopened.listBlobs()).sort(), [A, B].sort());
      assert.deepEqual(await unopened.getBlob(A), NEXT);
    });

    test('lists the blobs behind a name', async ({ log }) => {
      await fill(log);
      for (const name of [A, B]) await log.putBlob(name, NEXT);
      const [first = '', second = ''] = [A, B].sort();
      for (const after of [first, `${first}\0`]) {
        assert.ok((await log.listBlobs(after)).includes(second));
      }
    });

    test('is followed before it is opened, and keeps its format', async ({ log }, start) => {
      await (await fill(log, 1)).trim(3);
      const unopened = await start();
      for (const from of [0, 2, 3, 4, 5, Number.MAX_SAFE_INTEGER]) {
        const records = from < 3 ? [] : RECORDS.slice(from - 1);
        assert.deepEqual(await unopened.follow(from), { first: 3, last: 4, records });
      }
      assert.equal(unopened.format, 1);
      await unopened.open(1);
      await unopened.append(NEXT, DURABLE);
      assert.deepEqual(await unopened.follow(5), { first: 3, last: 5, records: [NEXT] });
    });

    for (const isEnd of [false, true]) {
      test(`has no blobs after ${isEnd ? 'its end' : 'a replacement'}`, async ({ log, reopen }) => {
        await (await fill(log)).putBlob(A, NEXT);
        await log.replace(NEXT, { isEnd, format: 2 });
        assert.deepEqual(await contentsOf(log), { first: 1, records: [NEXT], blobs: {} });
        assert.deepEqual(await contentsOf(await reopen()), {
          first: 1,
          records: [NEXT],
          blobs: {},
        });
      });
    }

    test('confirms and stores blobs during any other call', async ({ log }) => {
      await fill(log);
      const busy = new AbortController();
      const keepDoing = async (task: (round: number) => Promise<void>): Promise<void> => {
        for (let round = 0; round < 10_000 && !busy.signal.aborted; round++) await task(round);
      };
      const work = async (): Promise<void> => {
        for (let i = 0; i < 6; i++) await log.append(NEXT, { ...DURABLE, beginsSegment: i > 3 });
        await log.trim(log.last);
        await log.open(2);
        await (await log.stage()).append(NEXT, DURABLE);
        await log.open(2);
        await log.commit();
        await log.replace(NEXT, { isEnd: true, format: 2 });
      };
      await Promise.all([
        work().finally(() => busy.abort()),
        keepDoing(() => log.confirm()),
        keepDoing(round => log.putBlob(blobNameOf(round), NEXT)),
      ]);
    });

    test('keeps the first piece of a name, until it is deleted', async ({ log, reopen }) => {
      await assert.rejects(log.files.put(A + A, NEXT), { code: 'failed' });
      const { files } = await fill(log);
      const freeBytes = await files.freeBytes();
      await Promise.all([files.put(A + A, PIECE), files.put(A + A, NEXT), files.put(A + B, NEXT)]);
      const first = firstOf([PIECE, NEXT], await files.get(A + A));

      const again = (await reopen()).files;
      await again.put(A + A, first === PIECE ? NEXT : PIECE);
      assert.deepEqual([await again.get(A + A), await again.get(B + A)], [first, null]);
      await again.delete([A + A, B + B]);
      assert.equal(await again.freeBytes(), freeBytes - NEXT.length - BLOB_COST_BYTES);
      assert.deepEqual(await (await reopen()).files.list('', ''), [A + B]);
    });

    test('lists the pieces of one file or of all, in order', async ({ log }) => {
      const { files } = await fill(log);
      const names = [A + A, A + B, B + A, B + B].sort();
      for (const name of names.toReversed()) await files.put(name, NEXT);
      const second = names[2]!.slice(0, 32);
      assert.deepEqual(await files.list('', ''), names);
      assert.deepEqual(await files.list('', names[0]!), names.slice(1));
      assert.deepEqual(await files.list(names[0]!.slice(0, 32), ''), names.slice(0, 2));
      assert.deepEqual(await files.list(second, names[2]!), names.slice(3));
    });

    test('keeps its files until its end', async ({ log, reopen }) => {
      await (await fill(log)).files.put(A + A, PIECE);
      await log.replace(NEXT, { isEnd: false, format: 2 });
      await commit(log);
      await commit(log, [TOKENS[1]!]);
      assert.deepEqual(await log.files.get(A + A), PIECE);
      await log.replace(NEXT, { isEnd: true, format: 2 });
      await assert.rejects(log.files.put(A + B, NEXT), { code: 'failed' });
      assert.deepEqual(await (await reopen()).files.list('', ''), []);
    });

    test('has one token, which a commit changes and an end keeps', async ({ log, reopen }) => {
      assert.equal(log.refusalOf(TOKENS[0]!), null);
      await fill(log);
      assert.deepEqual(answersOf(log), ['ok', 'wrong-token', 'wrong-token']);
      await commit(log, [TOKENS[1]!]);
      assert.deepEqual(answersOf(log), ['secret-changed', 'ok', 'wrong-token']);
      await commit(log);
      await commit(log, [TOKENS[2]!]);
      await log.replace(NEXT, { isEnd: true, format: 2 });
      assert.deepEqual(answersOf(await reopen()), ['secret-changed', 'secret-changed', 'ok']);
    });

    test('learns earlier tokens from the commit that mends it', async ({ log, reopen }) => {
      assert.equal(log.refusalOf(TOKENS[0]!), null);
      await commit(log, [TOKENS[1]!, TOKENS[0]!]);
      assert.deepEqual(answersOf(await reopen()), ['ok', 'secret-changed', 'wrong-token']);
    });

    test('has nothing after its deletion, and refuses all tokens', async ({ log, reopen }) => {
      assert.equal(log.refusalOf(TOKENS[0]!), null);
      await (await fill(log)).putBlob(A, NEXT);
      await commit(log, [TOKENS[1]!]);
      await (await log.stage()).append(NEXT, DURABLE);
      await Promise.allSettled([
        log.files.put(A + A, NEXT),
        log.delete(),
        log.files.put(A + B, NEXT),
      ]);
      for (const seen of [async () => log, reopen]) {
        const one = await seen();
        assert.deepEqual([one.exists, await one.files.list('', '')], [false, []]);
        assert.deepEqual(answersOf(one), ['vault-deleted', 'vault-deleted', 'wrong-token']);
      }
    });

    for (const hasLog of [true, false]) {
      const over = hasLog ? 'over its log' : 'without a log';
      const before = {
        first: 1,
        records: hasLog ? RECORDS : [],
        blobs: hasLog ? { [A]: NEXT } : {},
      };
      const after = { first: 3, records: RECORDS.slice(2), blobs: { [B]: NEXT } };
      const stage = async (log: StoredLog): Promise<Generation> => {
        if (hasLog) await (await fill(log, 1)).putBlob(A, NEXT);
        const staged = await log.stage();
        assert.deepEqual(await contentsOf(staged), { first: 1, records: [], blobs: {} });
        for (const name of [A, B]) await staged.putBlob(name, NEXT);
        for (const [i, record] of RECORDS.entries()) {
          await staged.append(record, { beginsSegment: i === 2, isDurable: false });
        }
        await staged.trim(3);
        await staged.deleteBlobs([A]);
        return staged;
      };

      test(`counts a generation staged ${over} from the commit on`, async ({ log, reopen }) => {
        const staged = await stage(log);
        await log.confirm();
        await log.open(2);
        assert.equal(log.exists, hasLog);
        assert.deepEqual([await contentsOf(log), await contentsOf(staged)], [before, after]);
        await log.commit();
        assert.deepEqual(await staged.getBlob(B), NEXT);
        await log.confirm();
        assert.deepEqual([log.exists, log.format, await contentsOf(log)], [true, 2, after]);
        assert.deepEqual(await contentsOf(await reopen()), after);
      });

      test(`forgets a generation staged ${over} at a restart`, async ({ log, reopen }) => {
        await stage(log);
        const again = await reopen();
        assert.deepEqual([again.exists, await contentsOf(again)], [hasLog, before]);
        await assert.rejects(again.commit());
        assert.deepEqual(await contentsOf(await (await reopen()).stage()), {
          first: 1,
          records: [],
          blobs: {},
        });
      });

      test(`forgets an abandoned generation staged ${over}`, async ({ log }) => {
        const staged = await stage(log);
        await Promise.allSettled([staged.putBlob(A, NEXT), log.abandon(), staged.putBlob(A, NEXT)]);
        await log.confirm();
        assert.deepEqual([log.exists, await contentsOf(log)], [hasLog, before]);
        assert.deepEqual(await contentsOf(await log.stage()), { first: 1, records: [], blobs: {} });
      });
    }
  });
}

/** What `Storage` promises beyond that. */
export function describeStorage(name: string, newPlace: NewPlace): void {
  const test = (title: string, limits: VaultLimits, body: (storage: Storage) => Promise<void>) =>
    void it(title, async t => body(await storageAt(t, await newPlace(), limits)));
  const vaultOf = (storage: Storage) => storage.vaultOf(hashOf('network home'));

  describe(`the vaults in ${name}`, () => {
    it('are counted at the start', async t => {
      const place = await newPlace();
      const first = await storageAt(t, place);
      await (await fill(await logIn(first))).putBlob(A, LARGE_BLOB);
      const { vaultBytes } = first.status;
      await first.close();
      const second = await storageAt(t, place);
      assert.deepEqual([first.isNew, second.isNew, second.status.vaults], [true, false, 1]);
      await second.survey();
      assert.equal(second.status.vaultBytes, vaultBytes);
      assert.ok(vaultBytes > BLOB_BYTES_MAX && vaultBytes < BLOB_BYTES_MAX + 1_000);
    });

    test('are in use from the commit to the end, which deletes all', {}, async storage => {
      const log = await logIn(storage);
      assert.equal(await vaultOf(storage), null);
      const staged = await log.stage();
      await staged.append(NEXT, DURABLE);
      await staged.putBlob(A, LARGE_BLOB);
      assert.equal((await vaultOf(storage))?.isInUse, false);
      await log.commit();
      assert.deepEqual(await vaultOf(storage), {
        id: hashOf('home'),
        isInUse: true,
        isEnded: false,
        ...OPEN_ACCESS,
      });
      await log.replace(NEXT, { isEnd: true, format: 2 });
      assert.equal((await vaultOf(storage))?.isInUse, false);
      assert.equal((await vaultOf(storage))?.isEnded, true);
      assert.ok(storage.status.vaultBytes < 200);
      assert.equal(await storage.fault(), null);
    });

    test('count a staged vault until it is abandoned', { vaultCount: 1 }, async storage => {
      const [log, other] = [await logIn(storage), await logIn(storage, 'other')];
      await (await log.stage()).putBlob(A, NEXT);
      assert.equal(log.noRoom, null);
      await assert.rejects(other.stage(), { code: 'full', message: /--vault-count/ });
      await log.abandon();
      await storage.survey();
      assert.deepEqual(storage.status, { vaults: 0, vaultBytes: 0, vaultFileBytes: 0 });
      await other.stage();
    });

    const fileLimits = { vaultFilesSize: 600_000, vaultsFilesSize: 900_000, vaultsSize: 100_000 };
    test('limit files apart from rows', fileLimits, async storage => {
      const [log, other] = [
        await fill(await logIn(storage)),
        await fill(await logIn(storage, 'other')),
      ];
      for (const name of [A + A, A + B]) await log.files.put(name, PIECE);
      await assert.rejects(log.files.put(B + B, PIECE), {
        code: 'full',
        message: /--vault-files-size/,
      });
      await other.files.put(A + A, PIECE);
      await assert.rejects(other.files.put(B + B, PIECE), {
        code: 'full',
        message: /--vaults-files-size/,
      });
      await log.files.put(A + A, PIECE);
      assert.equal(storage.status.vaultFileBytes, 3 * PIECE.length);
      assert.ok(log.dataBytesMax > 0);
      await log.append(NEXT, DURABLE);
      await log.files.delete([A + A]);
      await other.files.put(B + B, PIECE);
    });

    test('keep only the generation that has changed the token', {}, async storage => {
      const log = await fill(await fill(await logIn(storage)));
      await log.putBlob(A, LARGE_BLOB);
      await commit(log, [TOKENS[1]!]);
      assert.ok(storage.status.vaultBytes < 2 * NEXT.length);
    });

    test('give the place of a deleted vault to another', { vaultCount: 1 }, async storage => {
      const log = await fill(await fill(await logIn(storage)));
      await log.files.put(A + A, PIECE);
      await log.delete();
      await storage.survey();
      assert.deepEqual(storage.status, { vaults: 0, vaultBytes: 0, vaultFileBytes: 0 });
      assert.deepEqual(
        [(await vaultOf(storage))?.isDeleted, await storage.list()],
        [true, [hashOf('home')]],
      );
      await assert.rejects(log.stage(), { code: 'vault-deleted' });
      await fill(await logIn(storage, 'other'));
    });

    test('count at most one idle day for each date, whatever the clock does', {}, async storage => {
      const log = await fill(await logIn(storage));
      await log.files.put(A + A, PIECE);
      const age = async (...days: number[]): Promise<void> => {
        for (const day of days) assert.equal(await log.age(day, 2), false, `day ${day}`);
      };
      await age(100, 101, 102);
      await log.refresh();
      await log.touch();
      await age(103, 103, 9_000, 104, 103, 104, 105);
      assert.equal(await log.age(106, 2), true);
      await storage.survey();
      assert.deepEqual(storage.status, { vaults: 0, vaultBytes: 0, vaultFileBytes: 0 });
      assert.deepEqual([await vaultOf(storage), await storage.list()], [null, []]);
    });

    test('keep a changed token beyond their expiry', { vaultCount: 1 }, async storage => {
      const [log, other] = [await fill(await logIn(storage)), await logIn(storage, 'other')];
      await commit(log, [TOKENS[1]!]);
      assert.deepEqual([await log.age(1, 0), await log.age(2, 0)], [false, true]);
      await (await fill(other)).confirm();
      await log.open(2);
      await assert.rejects(log.stage(), { code: 'full' });
      await other.delete();
      await log.stage();
      await log.abandon();
      await commit(log);
      assert.deepEqual(answersOf(log), ['secret-changed', 'ok', 'wrong-token']);
      assert.deepEqual([(await contentsOf(log)).records, await log.age(3, 0)], [[NEXT], false]);
    });

    test('are created at a limited rate', { vaultRate: 1 }, async storage => {
      await fill(await logIn(storage));
      const other = await logIn(storage, 'other');
      assert.match(other.noRoom!, /--vault-rate/);
      await assert.rejects(other.stage(), { code: 'full', message: /--vault-rate/ });
    });

    test(
      'count blobs towards the total',
      { vaultSize: MIB, vaultsSize: 200_000 },
      async storage => {
        const log = await fill(await logIn(storage));
        await log.putBlob(A, LARGE_BLOB);
        assert.deepEqual([log.dataBytesMax, storage.reached['vaults-size']], [200, true]);
        assert.equal(log.quotaBytes, MIB);
        await log.deleteBlobs([A]);
        assert.equal(log.dataBytesMax, MIB);
      },
    );

    it('keep their shares and reserves beside a stranger at every limit, also after restarts', async t => {
      const place = await newPlace();
      const limits = { vaultCount: 8, vaultsSize: 2 * MIB, vaultsFilesSize: 4 * MIB };
      let [storage, count] = [await storageAt(t, place, limits), 0];
      const add = (to: Generation) => to.putBlob(blobNameOf(count++), LARGE_BLOB);
      const untilFull = (put: () => Promise<void>, message: RegExp) =>
        assert.rejects(
          async () => {
            for (let i = 0; i < 100; i++) await put();
          },
          { code: 'full', message },
        );
      const before = await fill(await logIn(storage));
      for (let i = 0; i < 6; i++) await add(before);
      const stranger = await fill(await logIn(storage, 'stranger'));
      await untilFull(() => add(stranger), /--vaults-size/);
      await untilFull(
        () => stranger.files.put(A + blobNameOf(count++), PIECE),
        /--vaults-files-size/,
      );

      await storage.close();
      storage = await storageAt(t, place, limits);
      await assert.rejects(add(await logIn(storage, 'stranger')), { code: 'full' });
      await storage.survey();
      await assert.rejects(add(await logIn(storage, 'stranger')), { code: 'full' });
      const { 'vaults-size': hasRows, 'vaults-files-size': hasFiles } = storage.reached;
      assert.deepEqual([hasRows, hasFiles], [true, true]);

      const small = await fill(await logIn(storage, 'small'));
      assert.equal(small.dataBytesMax, MIB / 4);
      await small.files.put(A + A, PIECE);
      await assert.rejects(small.files.put(A + B, PIECE), { code: 'full' });

      // A vault above its share is repaired with all the room that it gets, and then compacts and changes its secret.
      const large = await logIn(storage);
      await large.open(2);
      const [staged, first] = [await large.stage(), count];
      await staged.append(NEXT, DURABLE);
      await untilFull(() => add(staged), /--vaults-size/);
      assert.ok(count - first > 3 * 6);
      await large.commit();
      await large.append(NEXT, { ...DURABLE, beginsSegment: true });
      await add(large);
      await large.trim(2);
      await large.deleteBlobs(await large.listBlobs());
      await commit(large, [TOKENS[1]!]);

      await (await logIn(storage, 'stranger')).delete();
      assert.equal(storage.reached['vaults-size'], false);
      for (let i = 0; i < 2; i++) await add(small);
    });

    test('refuse staged blobs at the hard stop', { vaultSize: 0 }, async storage => {
      const log = await fill(await logIn(storage));
      const staged = await log.stage();
      const puts = Array.from({ length: 260 }, (_, i) => staged.putBlob(blobNameOf(i), LARGE_BLOB));
      const stored = (await Promise.allSettled(puts)).filter(put => put.status === 'fulfilled');
      assert.ok(stored.length > 210 && stored.length < 224);
      await assert.rejects(staged.putBlob(A, LARGE_BLOB), {
        code: 'full',
        message: /--vault-size/,
      });
      await log.putBlob(B, LARGE_BLOB);
      await log.abandon();
      await log.putBlob(A, LARGE_BLOB);
      await log.append(NEXT, DURABLE);
    });
  });
}
