import { statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { checkDegree, checkNetwork, checkSignaling } from '../src/api/arguments.ts';
import { messageOf } from './member.ts';
import type { Application } from './site.ts';

/** That of `tabring-signaling` and of `npm start`, as long as its port is free. */
export const DEFAULT_SIGNALING = 'http://127.0.0.1:9000/signaling';

const TAB_COUNT_MAX = 64;
const LEAVE_MS_MAX = 3_600_000;

export const USAGE = `tabring-member --network NAME [--signaling URL] [OPTION …]
In a clone of the repository: npm run member -- --network NAME …

Runs an always-on peer: headless tabs that keep a network's data available.
  --network NAME        the network name that the application joins with (the demo uses "demo")
  --signaling URL       the application's signaling server (default ${DEFAULT_SIGNALING})
  --serve-signaling [HOST:]PORT
                        runs the signaling server too, at /signaling (default host 127.0.0.1); it reads
                        the STUN and TURN variables of tabring-signaling, and makes new devices wait for
                        this peer
  --data FOLDER         where the replicas are stored (default member-data/NAME in this folder)
  --tabs N              number of tabs, 1 to ${TAB_COUNT_MAX} (default 1); all of them are lost with this machine
  --degree N            replicas of each value, 1 to 8, if this peer founds the network (default 4)
  --space SIZE          keeps copies of the application's files, up to this size, such as 500M or 50G
  --module FILE         an ES module whose default export is called with the ring
  --page URL|FILE       the application's own page; its Tabring.join becomes the always-on peer
  --leave-ms N          above 0: at shutdown, hands the replicas to the members that are online, within this
                        time (default 0: they stay in the folder)
  --browser-flag=FLAG   an extra flag for the browser; may be repeated
  --help                print this help
Environment: TABRING_SECRET, the secret of a closed network; TABRING_SIGNALING_TOKEN, the token of a separate
signaling server; CHROME_PATH, the path of Chromium or Chrome.
On Ctrl+C or SIGTERM it keeps its replicas, and keys wait until it is back with the same folder.`;

export class UsageError extends Error {}

export interface CommandOptions {
  readonly network: string;
  readonly signaling: string | undefined;
  /** Where the signaling server of this command listens; null for none. */
  readonly serve: { readonly host: string; readonly port: number } | null;
  readonly data: string;
  readonly tabCount: number;
  readonly degree: number | undefined;
  /** Bytes offered for files; undefined if the peer keeps none. */
  readonly space: number | undefined;
  readonly application: Application | null;
  readonly leaveMs: number;
  readonly browserFlags: readonly string[];
}

/** Null for `--help`. `home` holds the default data folder. Throws `UsageError`. */
export function parseOptions(args: readonly string[], home: string): CommandOptions | null {
  try {
    return parse(args, home);
  } catch (error) {
    throw new UsageError(messageOf(error), { cause: error });
  }
}

function parse(args: readonly string[], home: string): CommandOptions | null {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({
    args: [...args],
    options: {
      network: text,
      signaling: text,
      'serve-signaling': text,
      data: text,
      tabs: text,
      degree: text,
      space: text,
      module: text,
      page: text,
      'leave-ms': text,
      'browser-flag': { type: 'string', multiple: true },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help === true) return null;
  if (values.network === undefined) throw new Error('--network is required');
  const network = checkNetwork(values.network);
  if (values.data?.trim() === '') throw new Error('--data must not be empty');
  const { degree, 'serve-signaling': serve } = values;
  return {
    network,
    signaling: checkSignaling(values.signaling) ?? undefined,
    serve: serve === undefined ? null : addressOf(serve),
    data: resolve(values.data ?? join(home, 'member-data', folderName(network))),
    tabCount: integer('--tabs', values.tabs ?? '1', [1, TAB_COUNT_MAX]),
    degree: degree === undefined ? undefined : checkDegree(integer('--degree', degree, [1, 8])),
    space: spaceOf(values),
    application: applicationOf(values),
    leaveMs: integer('--leave-ms', values['leave-ms'] ?? '0', [0, LEAVE_MS_MAX]),
    browserFlags: values['browser-flag'] ?? [],
  };
}

function addressOf(text: string): { host: string; port: number } {
  const colon = text.lastIndexOf(':');
  const host = colon > 0 ? text.slice(0, colon).replace(/^\[(.*)\]$/, '$1') : '127.0.0.1';
  return {
    host,
    port: integer('the port of --serve-signaling', text.slice(colon + 1), [0, 65_535]),
  };
}

function spaceOf({ space, page }: { space?: string; page?: string }): number | undefined {
  if (space === undefined) return undefined;
  if (page !== undefined) {
    throw new Error('--space and --page cannot be combined: the page passes space to openFiles');
  }
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)([kmgt])b?$/i.exec(space) ?? [];
  const bytes = Math.round(Number(amount) * 1000 ** (1 + 'kmgt'.indexOf(unit.toLowerCase())));
  if (Number.isSafeInteger(bytes) && bytes > 0) return bytes;
  throw new Error(`--space must be a size with K, M, G or T, such as 50G, got "${space}"`);
}

function applicationOf({ page, module }: { page?: string; module?: string }): Application | null {
  if (page !== undefined && module !== undefined) {
    throw new Error('--page and --module cannot be combined');
  }
  if (module !== undefined) {
    if (/\.m?js$/.test(module)) return { type: 'module', path: fileOf('--module', module) };
    throw new Error(
      `--module must be a .js or .mjs file (compile TypeScript first), got "${module}"`,
    );
  }
  if (page === undefined) return null;
  if (!/^https?:/i.test(page)) {
    if (/\.html?$/.test(page)) return { type: 'page', path: fileOf('--page', page) };
    throw new Error(`--page must be an https URL or an .html file, got "${page}"`);
  }
  const url = URL.canParse(page) ? new URL(page) : null;
  const isLocal = /^(127\.[\d.]+|\[::1\]|(.+\.)?localhost)$/.test(url?.hostname ?? '');
  if (url && (url.protocol === 'https:' || isLocal)) return { type: 'url', url: url.href };
  throw new Error(
    `--page must be an https URL, or http on this machine: other pages store nothing on disk; got "${page}"`,
  );
}

function fileOf(name: string, path: string): string {
  if (statSync(path, { throwIfNoEntry: false })?.isFile()) return resolve(path);
  throw new Error(`${name}: file not found: ${resolve(path)}`);
}

function integer(name: string, text: string, [min, max]: readonly [number, number]): number {
  const value = /^\d+$/.test(text) ? Number(text) : NaN;
  if (value >= min && value <= max) return value;
  throw new Error(`${name} must be an integer from ${min} to ${max}, got "${text}"`);
}

/** A network may have any name; a folder may not. */
function folderName(network: string): string {
  return encodeURIComponent(network).replaceAll('.', '%2E').replaceAll('*', '%2A');
}
