import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { Decrypter, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { skipWithout } from '../../../../scripts/lab/programs.ts';
import type { Status } from '../../../../member/status/status.ts';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { crc32c } from '../../../../src/runtime/store/crc32c.ts';
import { FORMAT, MAGIC } from '../../../../src/snapshots/format.ts';
import { isLong, long } from '../../../support/scale.ts';
import { OLD, releasedPage } from '../../releases/page.ts';
import { Lab, NO_GRACE, type Tab } from '../harness.ts';
import { Operator, PATIENCE_MS, type Run } from '../operator.ts';
import type {} from '../pages/shop.ts';

/*
 * Goal: each procedure of docs/operate works with the packed package. Method: one network goes through all of them in
 * turn, while Ann, with today's release, and Bob, with the last one, keep writing. Each test builds on the one before.
 */

declare global {
  interface Window {
    /** The last value that this tab's writer has had confirmed. */
    confirmed: number;
  }
}

const SHOP = '/test/system/tabs/pages/shop.html';
const [SECRET, NEW_SECRET] = ['the first secret', 'the second secret'];
const IDENTITY = '--identity identity.txt';
const AT_BACKUP = { orders: [1], total: 10, mails: ['order 1'], files: ['prices 1'] };

const isMissing = (program: string): string | false =>
  spawnSync(program, ['--version']).status === 0 ? false : skipWithout(program);

/** Writes the tab's own key again and again, whatever becomes of its network. */
function keepWriting(tab: Tab, key: string): Promise<void> {
  return tab.evaluate(
    ([name, pauseMs]) => {
      window.confirmed = 0;
      void (async () => {
        for (let count = 1; window.ring!.status !== 'left'; count++) {
          await window.ring!.put(name, count, { timeoutMs: 2_000 }).then(
            () => (window.confirmed = count),
            () => {},
          );
          await new Promise(resolve => setTimeout(resolve, pauseMs));
        }
      })();
    },
    [key, isLong ? 100 : 500] as const,
  );
}

describe('the runbook', () => {
  let lab: Lab;
  let operator: Operator;
  let [ann, bob] = [] as unknown as [Tab, Tab];
  let peer: Run;
  let [identity, recipient, continued] = ['', '', ''];

  async function open(path: string): Promise<Tab> {
    const browser = lab.browsers[0] ?? (await lab.launch());
    return browser.openTab(path, await browser.newContext());
  }

  function joinOptions(network: string, label: string, role: 'member' | 'guest') {
    return {
      network,
      label,
      role,
      signaling: lab.signaling.url,
      secret: operator.secret,
      mayFound: false,
    };
  }

  async function startPeer(options: string, status = /status: keys: all available/): Promise<Run> {
    const run = operator.run(`${options} --space 1G --serve-status 0`);
    await run.said(status);
    return run;
  }

  async function route(path: string): Promise<Response> {
    const [url] = await peer.said(/http:\S+\/health/);
    return fetch(new URL(path, url));
  }

  /** What a new device finds in the network. */
  async function contentsOf(network: string): Promise<unknown> {
    const tab = await open(SHOP);
    await tab.evaluate(options => shop.join(options), joinOptions(network, 'Eve', 'guest'));
    const contents = await tab.evaluate(() => shop.contents());
    await tab.close();
    return contents;
  }

  /** Waits until both writers have had another write confirmed, in this lineage if one is given. */
  async function untilWriting(lineage = ''): Promise<void> {
    for (const tab of [ann, bob]) {
      const options = { timeoutMs: PATIENCE_MS };
      await tab.waitFor(id => window.ring!.lineage.id.startsWith(id), { ...options, arg: lineage });
      const arg = await tab.evaluate(() => window.confirmed);
      await tab.waitFor(count => window.confirmed > count, { ...options, arg });
    }
  }

  before(async () => {
    lab = await Lab.start({ ...NO_GRACE, pages: { [OLD]: releasedPage('20463286') } });
    operator = new Operator(lab.signaling.url, SECRET);
    identity = await generateX25519Identity();
    recipient = await identityToRecipient(identity);
    writeFileSync(operator.path('identity.txt'), `# public key: ${recipient}\n${identity}\n`);
    writeFileSync(operator.path('other.txt'), await generateX25519Identity());
    peer = await startPeer(
      `--network shop --data first --backups nightly --recipient ${recipient}`,
    );
    [ann, bob] = [await open(SHOP), await open(`${OLD}?wait=1`)];
    await ann.evaluate(options => shop.join(options), joinOptions('shop', 'Ann', 'member'));
    await bob.evaluate(async options => void (window.ring = await window.Tabring.join(options)), {
      ...joinOptions('shop', 'Bob', 'member'),
      mayContinue: true,
    });
    await Promise.all([keepWriting(ann, 'ann'), keepWriting(bob, 'bob')]);
    await ann.evaluate(() => shop.sell(1));
  });

  after(async () => {
    await operator.stopAll();
    await lab.close();
  });

  it('a nightly backup, by schedule and by command', async () => {
    await peer.said(/backup: \S+shop-\S+\.tabring\.age: snapshot of "shop"/);
    await untilWriting();
    const confirmed = await bob.evaluate(() => window.confirmed);
    await operator
      .run(`backup --network shop --files --recipient ${recipient} --out shop.age`)
      .ends(0, /1 file/);
    assert.equal(statSync(operator.path('shop.age')).mode & 0o077, 0);
    await ann.evaluate(() => shop.sell(2));

    await operator.run(`dump shop.age ${IDENTITY} --out dump`).ends(0);
    const dumped = (name: string): string => readFileSync(operator.path(`dump/${name}`), 'utf8');
    assert.match(dumped('collections/orders.jsonl'), /^\{"id":1,"state":"open","\$stored":.*\}\n$/);
    assert.ok(Number(/"bob","value":(\d+)/.exec(dumped('keys.jsonl'))?.[1]) >= confirmed);
    await operator
      .run(`dump shop.age ${IDENTITY}`)
      .ends(0, /^\{"type":"row","collection":"orders"/m);

    await peer.said(/status: disks: every key is on at least 2 disks/);
    const { state, disks, lastBackup } = JSON.parse(
      await operator.run('status --network shop --json').ends(0),
    ) as Status;
    assert.deepEqual([state, disks], ['available', 2]);
    await operator.run(`verify shop.age ${IDENTITY}`).ends(0, new RegExp(`at ${lastBackup}:`));
    assert.equal((await route('/health')).status, 200);
  });

  it('the program age opens the backup', { skip: isMissing('age') }, async () => {
    execFileSync('age', ['-d', '-i', 'identity.txt', '-o', 'opened', 'shop.age'], {
      cwd: operator.folder,
    });
    await operator.run('verify opened').ends(0, /snapshot of "shop"/);
  });

  it('progress is shown on a terminal only', { skip: isMissing('script') }, () => {
    const line = `"$NODE" "$BIN" verify shop.age ${IDENTITY}`;
    const env = { ...process.env, NODE: process.execPath, BIN: operator.bin };
    const shown = execFileSync('script', ['-qec', line, '/dev/null'], {
      cwd: operator.folder,
      env,
    });
    assert.match(String(shown), /checking: /);
    for (const { output } of operator.runs) assert.doesNotMatch(output, /checking: |items: /);
  });

  it('a bad file is refused with its cause, and nothing is written', async () => {
    const encrypted = readFileSync(operator.path('shop.age'));
    const decrypter = new Decrypter();
    decrypter.addIdentity(identity);
    const plain = await decrypter.decrypt(encrypted);
    const flipped = (bytes: Uint8Array): Uint8Array =>
      bytes.with(bytes.length - 500, bytes.at(-500)! ^ 4);
    const later = Buffer.from(plain.with(MAGIC.length, FORMAT + 1));
    later.writeUInt32LE(crc32c(later.subarray(0, MAGIC.length + 1)), MAGIC.length + 1);
    const cases = [
      [plain.subarray(0, -1), IDENTITY, /truncated/],
      [flipped(plain), IDENTITY, /damaged: the checksum/],
      [later, IDENTITY, /has format 3/],
      [encrypted, '--identity other.txt', /wrong key/],
      [encrypted.subarray(0, -1), IDENTITY, /damaged or truncated/],
      [flipped(encrypted), IDENTITY, /damaged or truncated/],
    ] as const;
    for (const [number, [bytes, key, cause]] of cases.entries()) {
      writeFileSync(operator.path('bad'), bytes);
      const names = readdirSync(operator.folder);
      const other = ['verify bad', 'dump bad', 'dump bad --out none'][number % 3];
      const runs = ['restore bad --network other --data none', other].map(line =>
        operator.run(`${line} ${key}`),
      );
      for (const run of runs) assert.equal(await run.ends(7, cause), '');
      assert.deepEqual(readdirSync(operator.folder), names);
    }
  });

  // `snapshots/restore.sim.test.ts` restores a copy, and `recovery/backup-drill.test.ts` runs the command.
  long(it)('a test restore', async () => {
    const restore = `restore shop.age ${IDENTITY} --network shop-test --data`;
    await operator.run(`${restore} first`).ends(8, /never overwrites data/);
    await operator.run(`${restore} test-data`).ends(0, /Restored into/);
    const copy = await startPeer('--network shop-test --data test-data');
    assert.deepEqual(await contentsOf('shop-test'), AT_BACKUP);
    await copy.stop();
  });

  it('a move to another machine', async () => {
    const [first] = readdirSync(operator.path('nightly'));
    await peer.stop();
    cpSync(operator.path('first'), operator.path('moved'), { recursive: true });
    rmSync(operator.path('first'), { recursive: true });
    peer = await startPeer(
      '--network shop --data moved --backups nightly --backup-every 10s --backup-keep 1',
    );
    await untilWriting();
    assert.equal(await ann.evaluate(() => shop.pay(0)), 20);
    await peer.said(/backup: \S+\.tabring: /);
    const names = await untilTrue(
      () => readdirSync(operator.path('nightly')),
      all => !all.includes(first!),
      PATIENCE_MS,
    );
    assert.ok(!names.includes(first!), 'the older backup is deleted');
  });

  it('a lost disk: continue', async () => {
    await peer.stop();
    rmSync(operator.path('moved'), { recursive: true });
    peer = await startPeer('--network shop --data second', /status: keys: all blocked/);
    await ann.waitFor(() => window.ring!.missing);
    const noticedMs = Date.now();
    assert.equal((await route('/health')).status, 503);
    assert.match(
      await (await route('/metrics')).text(),
      /^tabring_keys_available\{network="shop"\} 0$/m,
    );
    const continuing = operator.run('continue --network shop', null);
    const [status] = await Promise.all([
      operator.run('status --network shop --json').ends(4),
      operator
        .run('continue --network shop', 'no\n')
        .ends(8, /What may be lost[^]*Nothing was changed/),
      continuing.said(/Type the network's name/),
    ]);
    const { missing, disks } = JSON.parse(status) as Status;
    assert.deepEqual([missing.map(({ label }) => label), disks], [['always-on peer'], 1]);
    assert.ok(Date.parse(missing[0]!.since) <= noticedMs, 'since before the command has joined');

    continuing.type('shop\n');
    const done = await continuing.ends(0);
    continued = /continues in the lineage (\S+)\./.exec(done)![1]!;
    // A tab of this release does not follow by itself: its user presses the button.
    await bob.evaluate(() => window.ring!.continueWithout());
    await untilWriting(continued);
    assert.equal(await ann.evaluate(() => shop.pay(1)), 21);
  });

  // `recovery/backup-drill.test.ts` restores a lost disk, and in `recovery/snapshots.test.ts` tabs follow.
  long(it)('a lost disk: restore', async () => {
    const restore = `restore shop.age ${IDENTITY} --network shop --data`;
    await Promise.all([
      operator.run(`${restore} none`).ends(8, /pass --replace/),
      operator
        .run(`${restore} none-either --replace --yes`)
        .ends(8, /still answers with a majority/),
    ]);
    assert.ok(!existsSync(operator.path('none')));
    await peer.stop();
    const replace = `${restore} third --replace --retire ${continued}`;
    const done = await operator
      .run(replace, 'shop\n')
      .ends(0, /discards every write to "shop" since/);
    peer = await startPeer('--network shop --data third');
    await untilWriting(/as the lineage (\S+)/.exec(done)![1]);
  });

  long(it)('a new secret, and the data is still that of the first snapshot', async () => {
    await operator.run('backup --network shop --files --out shop.tabring').ends(0);
    assert.deepEqual(await ann.evaluate(() => shop.contents()), AT_BACKUP);
    await peer.stop();
    operator.secret = NEW_SECRET;
    const absent = operator
      .run('backup --network shop --out none')
      .ends(3, /Cannot reach the network/);
    await Promise.all([
      absent,
      operator.run('restore shop.tabring --network shop --data fourth').ends(0),
    ]);
    peer = await startPeer('--network shop --data fourth');
    assert.deepEqual(await contentsOf('shop'), AT_BACKUP);
  });

  it('no command has shown a secret, or left a temporary file', () => {
    const output = operator.runs.map(run => run.output).join('');
    for (const secret of [SECRET, NEW_SECRET, identity]) assert.ok(!output.includes(secret));
    assert.deepEqual(
      readdirSync(operator.folder).filter(name => /partial|^none/.test(name)),
      [],
    );
  });
});
