import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rename, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { formatSize } from '../../src/kit/words.ts';
import { parseLineage } from '../../src/snapshots/lineage-id.ts';
import type { SnapshotSummary } from '../../src/snapshots/index.ts';
import { parseSecret } from '../../src/runtime/secrets/generated-secret.ts';
import {
  connectionOf,
  dataFolderOf,
  fileArgument,
  FLAG,
  NETWORK_OPTIONS,
  NETWORK_USAGE,
  parsing,
  SECRET_USAGE,
  secretOfEnvironment,
  TEXT,
  TEXTS,
} from '../arguments.ts';
import { IS_NEW, MARKS, MAY_FOUND, PARTIAL_RESTORE, PROFILE } from '../data-folder.ts';
import { CommandError, onDisk } from '../exit.ts';
import { applicationOf } from '../options.ts';
import type { Connection, RestoreRequest } from '../page/tool-contract.ts';
import { ORIGIN } from '../site.ts';
import {
  checkComplete,
  describeSnapshot,
  IDENTITY_OPTION,
  IDENTITY_USAGE,
  lackingText,
  SnapshotFile,
} from '../snapshots/snapshot-file.ts';
import { confirmByName, printable, timeText, withProgress } from '../terminal.ts';
import { ToolError, withGuest, withTool, type ToolBrowser } from '../tool-tab.ts';
import { browserOf, type Subcommand } from './subcommand.ts';

const OPTIONS = {
  ...NETWORK_OPTIONS,
  ...IDENTITY_OPTION,
  data: TEXT,
  page: TEXT,
  'allow-partial': FLAG,
  replace: FLAG,
  retire: TEXTS,
  yes: FLAG,
  force: FLAG,
} as const;

/** What a folder without data may contain. */
const HARMLESS = new Set([IS_NEW, MAY_FOUND, MARKS, 'lost+found']);

/** The errors of a join that finds no peer. The signaling server may have stopped with the always-on peer. */
const ABSENT = new Set<unknown>([
  'nobody-there',
  'data-away',
  'signaling-unreachable',
  'signaling-invalid',
]);

export const restore: Subcommand = {
  usage: `tabring-member restore FILE --network NAME [--data FOLDER] [--replace] [OPTION …]

Fills an empty data folder from a snapshot. Start the always-on peer with that folder afterwards.
${NETWORK_USAGE}
  --data FOLDER         the folder to fill (default member-data/NAME in this folder)
  --page URL            the URL that the peer will be started with, if any: browsers keep data by origin
${IDENTITY_USAGE}
  --allow-partial       accepts a snapshot of a continuation that had no copy of some data
  --replace             replaces the network of the same name and secret, and DISCARDS ALL WRITES SINCE THE BACKUP
  --retire ID           with --replace: also discards this lineage, such as a restore by an old release; may be repeated
  --yes                 with --replace: does not ask for the network's name again
  --force               with --replace: goes ahead although the old network still has a majority
${SECRET_USAGE} It need not be that of the snapshot.`,

  async run(args, context) {
    const { installation, signal } = context;
    const { values, positionals } = parsing(() =>
      parseArgs({ args, options: OPTIONS, allowPositionals: true }),
    );
    const { path, connection, data, origin, retire } = parsing(() => ({
      path: fileArgument(positionals),
      connection: connectionOf(values),
      data: dataFolderOf(values, installation.home),
      origin: originOf(values.page),
      retire: retiredBy(values),
    }));
    const { network } = connection;
    const secret = secretOfEnvironment(network);
    // Only its vault can confirm a changed secret, and the restore contacts no server.
    if (secret !== undefined && parseSecret(network, secret)?.name) {
      throw new CommandError(
        'usage',
        'TABRING_SECRET is a changed secret. Restore under a new one.',
      );
    }
    await checkEmpty(data);
    const file = await SnapshotFile.open(path, values.identity);
    const snapshot = await file.verify(signal);
    console.log(`${path}: ${describeSnapshot(snapshot)}`);
    const allowPartial = values['allow-partial'] === true;
    if (snapshot.lackingShare && !allowPartial) {
      const text = `The snapshot lacks ${lackingText(snapshot)}. Nothing was changed. To restore the rest, pass --allow-partial.`;
      throw new CommandError('refused', text);
    }
    const browser = await browserOf(context, values['browser-flag']);
    const replace = values.replace === true;
    if (replace) {
      retire.push(...(await lineageOnline(connection, browser, values.force === true)));
      console.log(describeLoss(network, snapshot, retire));
      if (!values.yes) await confirmByName(network, signal);
    }
    const request = { network, secret, replace, retire, allowPartial };
    const lineage = await inNewProfile(data, profile =>
      fill(file, request, { data: profile, origin, browser }),
    );
    console.log(printable(`Restored into ${data}, as the lineage ${lineage} of "${network}".`));
    const space = snapshot.fileCount > 0 ? ', and with --space to serve its files' : '';
    console.log(`Start the always-on peer with this folder${space}.`);
    console.log('A gateway then waits until you have reviewed the people and called its resume().');
    checkComplete(snapshot);
  },
};

function originOf(page: string | undefined): string {
  const application = applicationOf(page === undefined ? {} : { page });
  return application?.type === 'url' ? new URL(application.url).origin : ORIGIN;
}

function retiredBy({ replace, retire = [] }: { replace?: boolean; retire?: string[] }): string[] {
  if (retire.length > 0 && !replace) {
    throw new Error('--retire discards data, so it needs --replace');
  }
  const wrong = retire.find(id => parseLineage(id) === null);
  if (wrong === undefined) return [...retire];
  throw new Error(
    `--retire must be the id of a lineage, as status and verify print it, got "${wrong}"`,
  );
}

async function checkEmpty(data: string): Promise<void> {
  const names = existsSync(data)
    ? await onDisk('Cannot read the data folder', () => readdir(data))
    : [];
  if (names.every(name => HARMLESS.has(name) || name.startsWith(PARTIAL_RESTORE))) return;
  const text = `${data} is not empty, and restore never overwrites data. Move it away, or choose another folder with --data.`;
  throw new CommandError('refused', text);
}

/** The lineage that answers under this name, if any. Throws `refused` if it still works. */
async function lineageOnline(
  connection: Connection,
  browser: ToolBrowser,
  isForced: boolean,
): Promise<string[]> {
  const health = await withGuest(connection, browser, call => call('health')).catch(
    (error: unknown) => {
      if (!(error instanceof ToolError && error.kind === 'unreachable')) throw error;
      if (!isForced && !ABSENT.has(error.code)) {
        const text = `Peers of "${connection.network}" are online, but cannot be reached, so they may have a majority. Nothing was changed. To go ahead, pass --force.\n${error.message}`;
        throw new CommandError('refused', text, { cause: error });
      }
      console.log(
        `No peer of the old network answers at ${connection.signaling}, so its state is unknown.`,
      );
      return null;
    },
  );
  if (health === null) return [];
  if (isForced || health.blockedShare === 1) return [health.lineage];
  const text = `The network "${connection.network}" still answers with a majority. Nothing was changed. To discard its data all the same, pass --force.`;
  throw new CommandError('refused', text);
}

function describeLoss(
  network: string,
  { takenAtMs, lineage, continues = [] }: SnapshotSummary,
  retire: readonly string[],
): string {
  return [
    `--replace discards every write to "${network}" since ${timeText(takenAtMs)}.`,
    ...(continues.length > 0
      ? ['It also discards earlier writes that only the missing peers have.']
      : []),
    'Browsers of these lineages give up their data when they meet the restored network:',
    ...[...new Set([lineage, ...continues, ...retire])].map(id => `  ${id}`),
    'So do those of earlier restores and of continuations. They keep a retired copy.',
    'Queue messages and alarms since the backup may run again.',
  ]
    .map(printable)
    .join('\n');
}

/** Makes the browser's profile in a temporary folder. One rename then moves it into `data`; a failure leaves nothing. */
async function inNewProfile<T>(data: string, make: (profile: string) => Promise<T>): Promise<T> {
  const writing = <R>(work: () => Promise<R>): Promise<R> =>
    onDisk('Cannot write the data folder', work);
  const isNew = !existsSync(data);
  await writing(() => mkdir(data, { recursive: true, mode: 0o700 }));
  const killed = (await writing(() => readdir(data))).filter(name =>
    name.startsWith(PARTIAL_RESTORE),
  );
  const partial = await writing(() => mkdtemp(join(data, PARTIAL_RESTORE)));
  for (const name of killed) await writing(() => rm(join(data, name), { recursive: true }));
  try {
    const result = await make(partial);
    // If a peer has been started with the folder meanwhile, its profile is in the way and the rename fails.
    await writing(() => rename(join(partial, PROFILE), join(data, PROFILE)));
    for (const name of [IS_NEW, MAY_FOUND]) await rm(join(data, name), { force: true });
    return result;
  } finally {
    await rm(partial, { recursive: true, force: true, maxRetries: 5 });
    if (isNew && (await readdir(data)).length === 0) await rmdir(data);
  }
}

/** Resolves to the id of the new lineage. */
function fill(
  file: SnapshotFile,
  request: RestoreRequest,
  {
    browser,
    ...place
  }: { readonly data: string; readonly origin: string; readonly browser: ToolBrowser },
): Promise<string> {
  return withProgress(async show => {
    let chunks: AsyncIterator<Uint8Array> | null = null;
    let bytes: number = 0;
    let pass: number = 0;
    let failure: unknown = null;
    const read = async (isStart: boolean): Promise<Buffer> => {
      if (isStart || !chunks) {
        await chunks?.return?.();
        chunks = file.bytes()[Symbol.asyncIterator]();
        bytes = 0;
        pass = pass + 1;
      }
      const next = await chunks.next();
      const chunk = Buffer.from(next.done ? [] : next.value);
      bytes += chunk.length;
      show(`restoring, pass ${pass}: ${formatSize(bytes)} of ${formatSize(file.size)}`);
      return chunk;
    };
    const readSnapshot = (isStart: boolean): Promise<Buffer | null> =>
      file
        .reading(() => read(isStart))
        .catch((error: unknown) => {
          failure = error;
          return null;
        });
    try {
      return await withTool({ ...place, readSnapshot }, browser, call => call('restore', request));
    } catch (error) {
      throw failure ?? error; // The page only knows that its request has failed.
    }
  });
}
