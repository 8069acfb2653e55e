import type { Tabring } from 'tabring';
import { drive as openDrive, type Drive } from 'tabring/drive';
import { describeError, formatSize, RingDrive } from 'tabring/drive/elements';
import { openFiles } from 'tabring/files';
import { registerFileWorker } from 'tabring/files/worker';
import { wantsSamples } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { BackupPanel } from './backup-panel.ts';
import { sampleFiles } from './samples.ts';
import { SitesPanel } from './sites-panel.ts';

/** Few copies, so that a visitor with two or three browsers sees files become safe. */
const FILES = { space: 1e9, copies: 2 };
const STORAGE_MS = 5_000;
const SAMPLES_MARK = 'has samples';

customElements.define('drive-backup', BackupPanel);
customElements.define('drive-sites', SitesPanel);

const browser = find('ring-drive', RingDrive);
const backup = find('drive-backup', BackupPanel);
const sites = find('drive-sites', SitesPanel);
const problem = find('#problem', HTMLElement);
const filmButton = find('#film', HTMLButtonElement);

function showProblem(error: unknown): void {
  Object.assign(problem, {
    hidden: false,
    textContent: describeError(error),
  });
}

function readPath(): void {
  browser.path = new URLSearchParams(location.hash.slice(1)).get('path') ?? '';
}

/** The first tab of a network adds the samples. They have one copy, so the page can close without a warning. */
async function addSamples(ring: Tabring): Promise<void> {
  const isFirst = await ring.transaction(async tx => {
    if (await tx.get(SAMPLES_MARK)) return false;
    tx.put(SAMPLES_MARK, true);
    return true;
  });
  if (!isFirst) return;
  const drive = openDrive(await openFiles(ring, { copies: 1 }), 'Drive');
  try {
    if ((await drive.list('')).length > 0) return;
    const { failures } = await drive.writeAll('', sampleFiles());
    if (failures[0]) throw failures[0].error;
  } finally {
    await drive.close();
    await drive.files.close();
  }
}

async function addFilm(drive: Drive): Promise<void> {
  problem.hidden = true;
  filmButton.textContent = 'Adding the film…';
  try {
    const { encodeFilm } = await import('./sample-film.ts');
    const film = await encodeFilm();
    if (!film) throw new Error('this browser cannot encode a film');
    await drive.write('Film.webm', film);
  } finally {
    filmButton.textContent = 'Add a sample film';
  }
}

async function showStorage(): Promise<void> {
  // Pages on plain HTTP have no `navigator.storage`.
  const { usage, quota } = (await navigator.storage?.estimate()) ?? {};
  if (usage === undefined || !quota) return;
  Object.assign(find('#storage meter', HTMLMeterElement), { max: quota, value: usage });
  find('#storage span', HTMLElement).textContent =
    `This browser uses ${formatSize(usage)} of the ${formatSize(quota)} that it allows this site.`;
  find('#storage', HTMLElement).hidden = false;
}

async function open(ring: Tabring): Promise<void> {
  const drive = openDrive(await openFiles(ring, FILES), 'Drive');
  browser.drive = drive;
  backup.drive = drive;
  sites.drive = drive;
  filmButton.disabled = false;
  setInterval(() => void showStorage().catch(showProblem), STORAGE_MS);
  filmButton.onclick = () => void addFilm(drive).catch(showProblem);
  await showStorage();
  if (wantsSamples()) await addSamples(ring);
}

browser.actions = [
  { label: 'Back up', run: path => backup.saveFolder(path) },
  { label: 'Publish', run: path => sites.publish(path) },
];
browser.addEventListener('pathchange', () => {
  location.hash = String(new URLSearchParams({ path: browser.path }));
});
addEventListener('hashchange', readPath);
readPath();

registerFileWorker('../../tabring-worker.js', { scope: './' }).then(
  isStreaming => (browser.streaming = isStreaming),
  showProblem,
);
joinPage('drive').addEventListener('ringready', ({ ring }) => void open(ring).catch(showProblem));
