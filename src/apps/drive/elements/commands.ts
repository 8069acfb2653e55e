import type { ItemFailure } from '../../../kit/item-failures.ts';
import { counted, formatSize } from '../../../kit/words.ts';
import type { Drive } from '../drive.ts';
import { joinPath } from '../names.ts';
import type { Entry, FileEntry } from '../types.ts';
import { zip } from '../zip.ts';
import type { Job, Notice } from './activity.ts';
import { saveStream } from './download.ts';
import type { PickedItem } from './picked.ts';
import { describeError, quoted } from './words.ts';

/** An extra button of `<ring-drive>`, for folders. */
export interface FolderAction {
  readonly label: string;
  /** Gets the folder's path. The element shows an error that it throws. */
  run(path: string): void | Promise<void>;
}

export async function upload(
  drive: Drive,
  path: string,
  picking: PickedItem[] | Promise<PickedItem[]>,
  job: Job,
): Promise<Notice> {
  job.report('Reading the list of files');
  const picked = await picking;
  const items = picked.filter(item => item.error === undefined);
  const unlisted = picked.filter(item => item.error !== undefined);
  const sizes = items.flatMap(({ data }) => data?.size ?? []);
  const total = sizes.reduce((sum, size) => sum + size, 0);
  const { fileCount, renamed, failures } = await drive.writeAll(path, items, {
    signal: job.signal,
    onProgress: ({ fileCount: done, bytes }) =>
      job.report(
        `Added ${done} of ${counted(sizes.length, 'file')}, ${formatSize(bytes)} of ${formatSize(total)}`,
        (done / sizes.length + (total === 0 ? 1 : bytes / total)) / 2,
      ),
  });
  const both =
    renamed.length === 1 ? quoted(renamed[0]?.name ?? '') : counted(renamed.length, 'file');
  const kept = renamed.length > 0 ? ` A name was taken, so both are kept: see ${both}.` : '';
  return {
    text: `Added ${counted(fileCount, 'file')}.${kept}`,
    problems: [...unlisted, ...failures].map(
      each => `${quoted(each.path)} was not added. ${describeError(each.error)}`,
    ),
  };
}

/** Downloads a file, or a folder as a zip. */
export async function download(drive: Drive, entry: Entry, job: Job): Promise<Notice> {
  const { signal } = job;
  const isFile = entry.kind === 'file';
  const name = isFile ? entry.name : `${entry.name || drive.name}.zip`;
  const onProgress = (bytes: number): void =>
    job.report(
      `Fetching ${quoted(name)}: ${formatSize(bytes)}`,
      isFile ? bytes / entry.size || 0 : undefined,
    );
  onProgress(0);
  const problems: string[] = [];
  const onFailure = ({ path, error }: ItemFailure): void =>
    void problems.push(`${quoted(path)} is missing. ${describeError(error)}`);
  const stream = isFile
    ? drive.files.read(entry.file, { signal })
    : zip(drive.readAll(entry.path, { signal }), { onFailure });
  await saveStream(stream, name, { signal, onProgress });
  const rest = problems.length > 0 ? `, without ${counted(problems.length, 'file')}` : '';
  return { text: `Downloaded ${quoted(name)}${rest}.`, problems };
}

/** Lets the browser download a file from the service worker, so that it need not fit into memory. */
export async function downloadByLink(drive: Drive, entry: FileEntry, job: Job): Promise<Notice> {
  const { file, name } = entry;
  // Without the worker, the link would open the web server's page for an unknown path.
  if (!navigator.serviceWorker?.controller) return download(drive, entry, job);
  job.report(`Looking for ${quoted(name)}`);
  // A link cannot report why it fails.
  await drive.files.blob(file, { to: 1, signal: job.signal });
  const href = drive.files.url(file, { download: name });
  const link = document.body.appendChild(Object.assign(document.createElement('a'), { href }));
  link.click();
  link.remove();
  return { text: `The download of ${quoted(name)} has started.` };
}

export async function remove(drive: Drive, { path, name }: Entry): Promise<Notice> {
  const { id } = await drive.remove(path);
  return { text: `Moved ${quoted(name)} to the trash.`, undo: () => undelete(drive, id) };
}

/** Moves several entries to the trash, or into `folder`. It continues after an entry that fails, and names it. */
export async function moveAll(
  drive: Drive,
  entries: readonly Entry[],
  job: Job,
  folder?: string,
): Promise<Notice> {
  const target = folder === undefined ? 'the trash' : quoted(folder || drive.name);
  const moved: { readonly name: string; readonly notice: Notice }[] = [];
  const problems: string[] = [];
  const describe = (name: string, error: unknown): string =>
    `${quoted(name)} was not moved. ${describeError(error)}`;
  for (const entry of entries) {
    if (job.signal.aborted) break;
    const { name } = entry;
    job.report(`Moving ${quoted(name)} to ${target}`, moved.length / entries.length);
    await (folder === undefined ? remove(drive, entry) : moveInto(drive, entry, folder)).then(
      notice => moved.push({ name, notice }),
      (error: unknown) => problems.push(describe(name, error)),
    );
  }
  const undo = async (): Promise<Notice> => {
    const failed: string[] = [];
    for (const { name, notice } of moved) {
      await notice.undo?.().catch((error: unknown) => failed.push(describe(name, error)));
    }
    return {
      text: `Moved ${counted(moved.length - failed.length, 'item')} back.`,
      problems: failed,
    };
  };
  return { text: `Moved ${counted(moved.length, 'item')} to ${target}.`, problems, undo };
}

export async function undelete(drive: Drive, id: string): Promise<Notice> {
  return { text: `Restored ${quoted((await drive.undelete(id)).path)}.` };
}

export async function moveInto(
  drive: Drive,
  { path, name }: Entry,
  folder: string,
): Promise<Notice> {
  const moved = await drive.move(path, joinPath(folder, name));
  return {
    text: `Moved ${quoted(name)} to ${quoted(folder || drive.name)}.`,
    undo: async () => ({
      text: `Moved ${quoted((await drive.move(moved.path, path)).name)} back.`,
    }),
  };
}
