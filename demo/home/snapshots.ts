import type { Tabring } from 'tabring';
import { find } from '../frame/find.ts';
import { whyWaiting } from '../frame/waiting.ts';

/** The browser must have begun the download by then. */
const DOWNLOAD_MS = 60_000;

const download = find('#download-snapshot', HTMLButtonElement);
const choose = find('#restore-snapshot', HTMLButtonElement);
const input = find('#snapshot-file', HTMLInputElement);
const status = find('#snapshot-status', HTMLElement);
const problem = find('#snapshot-problem', HTMLElement);

let isBusy = false;

/** Connects the buttons that download a snapshot of the network, and restore one into a new network. */
export function offerSnapshots(ringOf: () => Tabring | null | undefined): void {
  download.addEventListener('click', () => void run('taken', () => save(ringOf())));
  choose.addEventListener('click', () => input.click());
  input.addEventListener('change', () => {
    const [file] = input.files ?? [];
    input.value = ''; // The same file may be chosen again.
    if (file) void run('restored', () => load(file));
  });
}

async function run(verb: string, job: () => Promise<(string | Node)[]>): Promise<void> {
  if (isBusy) return;
  isBusy = true;
  problem.textContent = '';
  status.textContent = `The snapshot is being ${verb}…`;
  try {
    status.replaceChildren(...(await job()));
  } catch (error) {
    status.textContent = '';
    const cause = error instanceof Error ? error.message : String(error);
    problem.textContent = `The snapshot was not ${verb}: ${cause}.`;
  } finally {
    isBusy = false;
  }
}

async function save(ring: Tabring | null | undefined): Promise<string[]> {
  if (whyWaiting()) throw new Error('this page waits for its data');
  if (!ring) throw new Error('this tab is not on the ring yet');
  const { backUp } = await import('tabring/snapshots');
  const stream = backUp(ring);
  // A failed `Response` does not say why, but the summary does.
  const [{ itemCount, takenAtMs }, blob] = await Promise.all([
    stream.summary,
    new Response(stream).blob(),
  ]);
  const link = document.createElement('a');
  link.download = `${ring.network}-${new Date(takenAtMs).toISOString().slice(0, 10)}.tabring`;
  link.href = URL.createObjectURL(blob);
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), DOWNLOAD_MS);
  return [`Downloaded ${countValues(itemCount)} as ${link.download}.`];
}

async function load(file: File): Promise<(string | Node)[]> {
  const { readSnapshotHeader, restore } = await import('tabring/snapshots');
  const { network: from } = await readSnapshotHeader(file);
  const suffix = Math.random().toString(36).slice(2, 8);
  const network = `${from.replace(/(?<=^.{24}).+/su, '')}-copy-${suffix}`;
  const { snapshot } = await restore(file, { network });
  const address = new URL(location.href);
  address.searchParams.set('network', network);
  address.searchParams.delete('store'); // The restored store is on disk.
  const link = document.createElement('a');
  link.href = address.href;
  link.textContent = `Open the network ${network}`;
  return [`Restored ${countValues(snapshot.itemCount)}. `, link];
}

function countValues(count: number): string {
  return count === 1 ? '1 value' : `${count.toLocaleString()} values`;
}
