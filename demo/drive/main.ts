import type { Tabring } from 'tabring';
import { drive as openDrive, type Drive } from 'tabring/drive';
import { describeError, RingDrive } from 'tabring/drive/elements';
import { openFiles } from 'tabring/files';
import { registerFileWorker } from 'tabring/files/worker';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { BackupPanel } from './backup-panel.ts';
import { SitesPanel } from './sites-panel.ts';

/** Few copies, so that a visitor with two or three browsers sees files become safe. */
const FILES = { space: 1e9, copies: 2 };
const STORAGE_MS = 5_000;

customElements.define('drive-backup', BackupPanel);
customElements.define('drive-sites', SitesPanel);

const browser = find('ring-drive', RingDrive);
const backup = find('drive-backup', BackupPanel);
const sites = find('drive-sites', SitesPanel);
const problem = find('#problem', HTMLElement);
const samples = find('#samples', HTMLButtonElement);

function showProblem(error: unknown): void {
  Object.assign(problem, {
    hidden: false,
    textContent: describeError(error),
  });
}

function readPath(): void {
  browser.path = new URLSearchParams(location.hash.slice(1)).get('path') ?? '';
}

async function addSamples(drive: Drive): Promise<void> {
  problem.hidden = true;
  samples.textContent = 'Adding sample files…';
  try {
    const { sampleFiles } = await import('./samples.ts');
    const { failures } = await drive.writeAll('', sampleFiles());
    if (failures[0]) throw failures[0].error;
  } finally {
    samples.textContent = 'Add sample files';
  }
}

async function showStorage(): Promise<void> {
  // Pages on plain HTTP have no `navigator.storage`.
  const { usage, quota } = (await navigator.storage?.estimate()) ?? {};
  if (usage === undefined || !quota) return;
  const megabytes = (bytes: number): string => `${Math.ceil(bytes / 1e6).toLocaleString()} MB`;
  Object.assign(find('#storage meter', HTMLMeterElement), { max: quota, value: usage });
  find('#storage span', HTMLElement).textContent =
    `This browser uses ${megabytes(usage)} of the ${megabytes(quota)} that it allows this site.`;
  find('#storage', HTMLElement).hidden = false;
}

async function open(ring: Tabring): Promise<void> {
  const drive = openDrive(await openFiles(ring, FILES), 'Drive');
  browser.drive = backup.drive = sites.drive = drive;
  samples.disabled = false;
  setInterval(() => void showStorage().catch(showProblem), STORAGE_MS);
  samples.onclick = () => void addSamples(drive).catch(showProblem);
  await showStorage();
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
