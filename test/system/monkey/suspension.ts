import { setTimeout as sleep } from 'node:timers/promises';
import { within } from '../../../scripts/lab/processes.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { serveApplication } from './applications.ts';
import { Device, eventually, type MonkeyTab } from './device.ts';
import { launchChromium } from './drivers.ts';
import { Journal } from './journal.ts';

/** A tab can be suspended inside an IndexedDB transaction, which blocks its database until the browser aborts it. */
const ARRIVAL_MS = 120_000;
const STATE_TIMEOUT_MS = 3_000;

/** The old tab adds two photos of six pieces each, and a note between them. */
const OLD_ENTRY_COUNT = 3;
const PIECE_COUNT_MAX = 10;

/**
 * Ann adds photos to an album, and her tab is suspended with its Web Locks. She adds more in another tab, and Bob must get
 * all that she has saved, once each. The same must hold after the first tab has woken up.
 *
 * Resolves with a summary of one line, or rejects with a full report.
 */
export async function runSuspension(seed: number, lineCount = 40): Promise<string> {
  const random = new Random(seed);
  const phones = random.next() < 0.5;
  const served = await serveApplication('album', { phones });
  const journal = new Journal();
  const options = { launch: launchChromium, url: served.url, journal };
  const ann = new Device('ann', options);
  const bob = new Device('bob', options);

  try {
    const summary = await play({ ann, bob, phones, random, journal });
    return `${phones ? 'phones' : 'computers'}, ${summary}`;
  } catch (error) {
    const state = ann.tabs.at(-1)?.evaluate<string>('bank.state()') ?? Promise.resolve('');
    const lines = [String(error), ...journal.faults.slice(0, 3), '', ...journal.events];
    lines.push(await within('the locks', STATE_TIMEOUT_MS, state).catch(String));
    for (const [name, log] of journal.logs) lines.push('', name, ...[...log].slice(-lineCount));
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
  readonly random: Random;
  readonly journal: Journal;
}

async function play(scene: Scene): Promise<string> {
  const { ann, bob, phones, random, journal } = scene;
  await ann.start();
  const old = await openAlbum(ann);
  await old.evaluate(`album.add('first', false).then(album.flush)`);
  const pid = await old.driver.processId!();
  const early = random.next() < 0.5 ? await openAlbum(ann) : null;

  const moment = await addUntilMoment(old, scene);
  process.kill(pid, 'SIGSTOP');
  journal.note(`${old.name} is suspended ${moment}`);
  let hasAnswered = false;
  const question = old.evaluate('0').then(() => (hasAnswered = true));
  question.catch(() => {}); // The driver gives up if the tab stays suspended for a minute.

  const startMs = performance.now();
  const visible = early ?? (await openAlbum(ann));
  await visible.driver.activate();
  await finish(visible, `album.addSeveral('new', 2).then(album.flush)`);
  const sentMs = Math.round(performance.now() - startMs);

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
  return `suspended ${moment}, ${other} has sent all after ${sentMs} ms, ${count} entries`;
}

async function openAlbum(device: Device): Promise<MonkeyTab> {
  const tab = await device.open();
  await eventually(`${tab.name} joins`, () => tab.evaluate('album.flush.name'), ARRIVAL_MS);
  return tab;
}

/** Awaits a promise of the page, which may take longer than the driver waits for an answer. */
async function finish(tab: MonkeyTab, code: string): Promise<void> {
  await tab.evaluate(`void (window.work = ${code})`);
  await eventually(`${tab.name}: ${code}`, () => tab.evaluate('work'), ARRIVAL_MS);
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
