import { setTimeout as sleep } from 'node:timers/promises';
import { within } from '../../../scripts/lab/processes.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { serveApplication } from './applications.ts';
import { Device, eventually, type Limit, type MonkeyTab } from './device.ts';
import { launchChromium } from './drivers.ts';
import { Journal } from './journal.ts';

/** The limit for progress. */
const ARRIVAL_MS = 60_000;

/** An open transaction of a stopped tab blocks its database until Chromium aborts it. Then its next one begins. */
const TRANSACTION_MS = 61_000;

const STATE_TIMEOUT_MS = 3_000;

/** The old tab adds two photos of six pieces each, and a note between them. */
const OLD_ENTRY_COUNT = 3;
const PIECE_COUNT_MAX = 10;

export interface SuspensionOptions {
  readonly seed: number;
  /** How many lines of each tab a failure shows. */
  readonly lineCount?: number | undefined;
  /** The tab is suspended while its upload is stuck and its databases are idle. Such a run does not take minutes. */
  readonly isLineStalled?: boolean;
}

/**
 * Ann adds photos to an album, and her tab is suspended with its Web Locks. She adds more in another tab, and Bob must get
 * all that she has saved, once each. The same must hold after the first tab has woken up.
 *
 * Resolves with a summary of one line, or rejects with a full report.
 */
export async function runSuspension({
  seed,
  lineCount = 40,
  isLineStalled = false,
}: SuspensionOptions): Promise<string> {
  const random = new Random(seed);
  const phones = random.next() < 0.5;
  const served = await serveApplication('album', { phones });
  const journal = new Journal();
  const options = { launch: launchChromium, url: served.url, journal };
  const ann = new Device('ann', options);
  const bob = new Device('bob', options);

  try {
    const summary = await play({ ann, bob, phones, isLineStalled, random, journal });
    return `${phones ? 'phones' : 'computers'}, ${summary}`;
  } catch (error) {
    const describe = `bank.state().then(locks => [window.album?.state(), locks].join('\\n'))`;
    const state = ann.tabs.at(-1)?.evaluate<string>(describe) ?? Promise.resolve('');
    const lines = [String(error), ...journal.faults.slice(0, 3), '', ...journal.events];
    const first = ann.tabs[0];
    if (first) lines.push(`open in ${first.name}: ${openTransactions(first, journal).join(', ')}`);
    lines.push(await within('the locks', STATE_TIMEOUT_MS, state).catch(String));
    for (const [name, log] of journal.logs) {
      lines.push(
        '',
        name,
        ...[...log].filter(line => !line.includes(' transactions ')).slice(-lineCount),
      );
    }
    lines.push('', `npm run monkey -- --seed ${seed} --app album`);
    throw new Error(lines.join('\n'), { cause: error });
  } finally {
    await Promise.all([ann.remove(), bob.remove()]);
    await served.close();
  }
}

interface Scene {
  readonly ann: Device;
  readonly bob: Device;
  readonly phones: boolean;
  readonly isLineStalled: boolean;
  readonly random: Random;
  readonly journal: Journal;
}

async function play(scene: Scene): Promise<string> {
  const { ann, bob, phones, random, journal } = scene;
  await ann.start();
  const old = await openAlbum(ann);
  await old.evaluate(`album.add('first', false).then(album.flush)`);
  const pid = await old.driver.processId!();
  const early = random.next() < 0.5 && !scene.isLineStalled ? await openAlbum(ann) : null;

  const moment = await (scene.isLineStalled ? addUntilStalled : addUntilMoment)(old, scene);
  if (scene.isLineStalled) await blockOutsideTransactions(old);
  process.kill(pid, 'SIGSTOP');
  journal.note(`${old.name} is suspended ${moment}`);
  let hasAnswered = false;
  const question = old.evaluate('0').then(() => (hasAnswered = true));
  question.catch(() => {}); // The driver gives up if the tab stays suspended for a minute.

  const startMs = performance.now();
  const visible = early ?? (await ann.open());
  await visible.driver.activate();
  // The tab's last reports may still be on their way, so its transactions are counted during the wait.
  const limit = (): number => ARRIVAL_MS + openTransactions(old, journal).length * TRANSACTION_MS;
  await eventually(`${visible.name} joins`, () => visible.evaluate('album.flush.name'), limit);
  await finish(visible, `album.addSeveral('new', 2).then(album.flush)`, limit);
  const sentMs = Math.round(performance.now() - startMs);

  const open = openTransactions(old, journal);
  await bob.start();
  const reader = await openAlbum(bob);
  await check(reader, journal);
  if (hasAnswered) throw new Error('the first tab was not suspended');

  journal.note(`${old.name} wakes up`);
  process.kill(pid, 'SIGCONT');
  if (phones) await old.evaluate('lock(false)');
  await finish(old, 'adding.then(album.flush)');
  const count = await check(reader, journal);

  const other = early ? 'an open tab' : 'a new tab';
  return `suspended ${moment} with the open transactions ${JSON.stringify(open)}, ${other} has sent all after ${sentMs} ms, ${count} entries`;
}

async function openAlbum(device: Device): Promise<MonkeyTab> {
  const tab = await device.open();
  await eventually(`${tab.name} joins`, () => tab.evaluate('album.flush.name'), ARRIVAL_MS);
  return tab;
}

/** Awaits a promise of the page, which may take longer than the driver waits for an answer. */
async function finish(tab: MonkeyTab, code: string, limit: Limit = ARRIVAL_MS): Promise<void> {
  await tab.evaluate(`void (window.work = ${code})`);
  await eventually(`${tab.name}: ${code}`, () => tab.evaluate('work'), limit);
}

function openTransactions(tab: MonkeyTab, journal: Journal): string[] {
  const last = [...journal.logs.get(tab.name)!].findLast(line => line.includes(' transactions '));
  return last ? (JSON.parse(last.slice(last.lastIndexOf('['))) as string[]) : [];
}

async function addUntilStalled(tab: MonkeyTab, { phones }: Scene): Promise<string> {
  await tab.evaluate(
    `void (window.stalled = album.stallLine(), window.adding = album.addSeveral('old', ${OLD_ENTRY_COUNT}))`,
  );
  await finish(tab, 'Promise.all([stalled, adding])');
  if (phones) await tab.evaluate('lock(true)');
  return 'in a stalled upload';
}

/** A tab that only reported an idle moment could begin a transaction before the signal arrives. */
function blockOutsideTransactions(tab: MonkeyTab): Promise<void> {
  const blocked = tab.driver.blockWhen!('album.openTransactionCount() === 0');
  return within(`${tab.name} has no open transaction`, ARRIVAL_MS, blocked);
}

/** Begins to add entries, and resolves at a random time or after a random piece of an upload. Describes that moment. */
async function addUntilMoment(tab: MonkeyTab, { phones, random }: Scene): Promise<string> {
  const pieceCount = random.next() < 0.5 ? 1 + random.below(PIECE_COUNT_MAX) : null;
  const delayMs = Math.round(random.between(0, 1_500));
  const begin = `window.adding = album.addSeveral('old', ${OLD_ENTRY_COUNT})`;
  await tab.evaluate(`void (window.sent = album.untilSent(${pieceCount}), ${begin})`);
  if (phones) await tab.evaluate('lock(true)');

  if (pieceCount === null) {
    await sleep(delayMs);
    return `after ${delayMs} ms`;
  }

  // Another tab of the browser may do the uploads instead.
  const uploading = `Promise.race([sent.then(() => true), adding.then(album.flush)])`;
  const isUploading = await within('the upload', ARRIVAL_MS, tab.evaluate(uploading));
  return isUploading ? `at piece ${pieceCount} of its uploads` : 'after the uploads';
}

/** Resolves to the number of entries. */
async function check(reader: MonkeyTab, journal: Journal): Promise<number> {
  const known = [...journal.known];
  const names = await eventually(`a read of ${reader.name}`, () =>
    reader.evaluate<string[]>('album.read()'),
  );

  const wrong = [
    ...known.filter(name => !names.includes(name)).map(name => `${name} is missing`),
    ...names.filter(name => name.endsWith(' again')),
    ...journal.faults,
  ];
  if (wrong.length > 0) throw new Error(`the album is wrong: ${wrong.join(', ')}`);
  return names.length;
}
