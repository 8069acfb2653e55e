import assert from 'node:assert/strict';
import { closeSync, openSync, readdirSync, readFileSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { removeProfile } from '../../../../scripts/lab/browser.ts';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { long } from '../../../support/scale.ts';
import { Lab, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/keeping.ts';

const SIZE = 1_000_003;
const WITHIN_MS = 60_000;

/** Repair after seconds instead of minutes, and a check of the hashes every few seconds instead of daily. */
const TIMING = { pollMs: 1_000, absentMs: 2_000, scrubMs: 4_000 };

interface Person {
  readonly browser: TabBrowser;
  readonly tab: Tab;
}

/** The file of the profile that has the pieces. The browser chooses its name. */
function storedFile({ browser }: Person): string {
  const folder = join(browser.profile!, 'Default', 'File System');
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map(name =>
    join(folder, name),
  );
  const found = paths.filter(path => statSync(path, { throwIfNoEntry: false })?.size === SIZE);
  assert.equal(found.length, 1, `one file of ${SIZE} bytes among ${paths.join(' ')}`);
  return found[0]!;
}

async function deleteProfile({ browser }: Person): Promise<void> {
  await browser.kill();
  removeProfile(browser.profile!);
}

// The tests follow one file through its life, so each builds on the one before.
// `test/services/files` simulates all of it, and `drive-layers.test.ts` has a keeper with a profile on disk.
long(describe)('a file in browsers with profiles on disk', () => {
  let lab: Lab;
  let reader: Person;
  let survivor: Person;
  let newcomer: Person;
  let id = '';

  async function arrive(role: 'always-on' | 'guest', space: number): Promise<Person> {
    const browser = await lab.launch({ profile: true });
    const tab = await browser.openTab('/test/system/tabs/pages/keeping.html');
    await tab.evaluate(options => keeping.join(options), {
      network: 'test',
      signaling: lab.signaling.url,
      role,
    });
    await tab.evaluate(options => keeping.open(options), { space, timing: TIMING });
    return { browser, tab };
  }

  /** Only watches: `kept` would recruit keepers itself. */
  async function untilPresentKeepers(count: number): Promise<void> {
    const present = async (): Promise<number> => {
      const { keepers } = await reader.tab.evaluate(file => keeping.files.status(file), id);
      return keepers.filter(({ isPresent }) => isPresent).length;
    };
    assert.equal(await untilTrue(present, now => now === count, WITHIN_MS), count);
  }

  const isSample = ({ tab }: Person): Promise<boolean> =>
    tab.evaluate(([file, size]) => keeping.isSample(file, size), [id, SIZE] as const);

  before(async () => {
    lab = await Lab.start({ signaling: true });
    // The reader has all replicas of the ring, so that only files are at stake.
    reader = await arrive('always-on', 0);
  });
  after(() => lab.close());

  it("is read after the adder's profile and a keeper's are deleted, and gets three copies again", async () => {
    const adder = await arrive('guest', 1e9);
    const keeper = await arrive('guest', 1e9);
    survivor = await arrive('guest', 1e9);
    id = await adder.tab.evaluate(async size => {
      const added = await keeping.files.add(keeping.sample(size));
      await keeping.ring.transaction(tx => keeping.files.in(tx).pin(added.id, 'post/7'));
      await keeping.files.kept(added.id, { signal: AbortSignal.timeout(60_000) });
      return added.id;
    }, SIZE);

    await deleteProfile(adder);
    await deleteProfile(keeper);
    assert.ok(await isSample(reader));
    await untilPresentKeepers(1);

    newcomer = await arrive('guest', 1e9);
    await reader.tab.evaluate(options => keeping.open(options), { space: 1e9, timing: TIMING });
    await untilPresentKeepers(3);
    const [good, ...others] = [survivor, newcomer, reader].map(one =>
      readFileSync(storedFile(one)),
    );
    for (const other of others) assert.ok(other.equals(good!));
  });

  it('outlasts a draft without a pin, until it is listed and freed', async () => {
    const tab = await reader.browser.openTab('/test/system/tabs/pages/keeping.html');
    const timing = { addedMs: 200, releasedMs: 200, collectMs: 200 };
    const [plain, draft] = await tab.evaluate(
      async options => {
        await keeping.join({ network: 'alone' });
        await keeping.open(options);
        const { files, sample } = keeping;
        return [
          await files.add(sample(3_000)),
          await files.add(sample(4_000), { pin: 'draft' }),
        ] as const;
      },
      { timing },
    );
    const failureOf = (file: string): Promise<string> =>
      tab.evaluate(one => keeping.failure(keeping.files.status(one)), file);

    const isGone = (failure: string): boolean => failure.startsWith('gone: ');
    assert.match(await untilTrue(() => failureOf(draft.id), isGone, WITHIN_MS), /^gone: /);
    assert.deepEqual(await tab.evaluate(() => keeping.files.unpinned()), [plain]);

    await tab.evaluate(file => keeping.files.free([file]), plain.id);
    assert.match(await failureOf(plain.id), /^gone: /);
    await tab.close();
  });

  it('is healed when a bit flips on a keeper', async () => {
    const path = storedFile(survivor);
    const good = readFileSync(path);
    const descriptor = openSync(path, 'r+');
    writeSync(descriptor, Uint8Array.of(good[600_000]! ^ 4), 0, 1, 600_000);
    closeSync(descriptor);
    assert.ok(await untilTrue(() => readFileSync(path).equals(good), Boolean, WITHIN_MS));
    assert.equal(await survivor.tab.evaluate(() => keeping.files.metrics().damagedPieces), 1);
    await untilPresentKeepers(3);
  });

  it('is not harmed by a full disk, which gives no-space', async () => {
    const { tab, browser } = newcomer;
    const session = await browser.context.newCDPSession(tab.page);
    await session.send('Storage.overrideQuotaForOrigin', {
      origin: new URL(lab.url).origin,
      quotaSize: 3e6,
    });
    const own = await tab.evaluate(() => keeping.failure(keeping.files.add(keeping.sample(3e6))));
    assert.match(own, /^no-space: /);
    const foreign = await survivor.tab.evaluate(async () => {
      const added = await keeping.files.add(keeping.sample(3e6 + 1));
      return keeping.failure(keeping.files.kept(added.id, { signal: AbortSignal.timeout(60_000) }));
    });
    assert.match(foreign, /^no-space: .* the other browsers have no room/);
    assert.ok(await isSample(newcomer));
    await tab.evaluate(() => keeping.ring.put('still', 'works'));
    await untilPresentKeepers(3);
  });

  it('is away, with the name of the disk, when its only keeper is absent', async t => {
    const [lonely, disk] = await survivor.tab.evaluate(async () => {
      const added = await keeping.files.add(keeping.sample(50_000), { copies: 1 });
      return [added.id, keeping.files.diskId] as const;
    });
    await survivor.browser.kill();
    const { failure, ms } = await reader.tab.evaluate(async file => {
      const startMs = performance.now();
      return {
        failure: await keeping.failure(keeping.files.blob(file)),
        ms: performance.now() - startMs,
      };
    }, lonely);
    t.diagnostic(`away after ${Math.round(ms)} ms`);
    assert.match(failure, new RegExp(`^away: .*${disk}`));
  });
});
