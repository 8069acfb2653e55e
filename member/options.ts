import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { checkDegree, checkSignaling } from '../src/api/arguments.ts';
import { checkClientsUrl } from '../src/services/access/channels/clients-url.ts';
import {
  addressOf,
  dataFolderOf,
  DEFAULT_SIGNALING,
  integer,
  NETWORK_OPTIONS,
  networkOf,
  TEXT,
  type Address,
} from './arguments.ts';
import { ownUrl, type ClientsOptions } from './clients/server.ts';
import type { Application } from './site.ts';
import { SCHEDULE_OPTIONS, scheduleOf, type Schedule } from './snapshots/schedule.ts';

const TAB_COUNT_MAX = 64;
const LEAVE_MS_MAX = 3_600_000;

export const USAGE = `tabring-member --network NAME [--signaling URL] [OPTION …]
tabring-member status | continue | backup | verify | dump | restore | repair | resolve …   (each has --help)
In a clone of the repository: npm run member -- --network NAME …

Runs an always-on peer: headless tabs that keep a network's data available.
  --network NAME        the network name that the application joins with (the demo uses "demo")
  --signaling URL       the application's signaling server (default ${DEFAULT_SIGNALING})
  --serve-signaling [HOST:]PORT
                        runs the signaling server too, at /signaling (default host 127.0.0.1); it reads
                        the STUN and TURN variables of tabring-signaling, and makes new devices wait for
                        this peer
  --no-tunnels          that server does not carry the links of tabs between which WebRTC finds no route
  --serve-status [HOST:]PORT
                        serves /health, and /metrics for Prometheus (default host 127.0.0.1)
  --serve-clients [HOST:]PORT
                        passes WebSocket clients to the gateway of --module or --page (default host 127.0.0.1)
  --clients-url URL     the wss: URL that these clients dial, at a TLS proxy (default: ws://HOST:PORT, for
                        clients on this machine)
  --data FOLDER         where the replicas are stored (default member-data/NAME in this folder)
  --tabs N              number of tabs, 1 to ${TAB_COUNT_MAX} (default 1); all of them are lost with this machine
  --degree N            replicas of each value, 1 to 8, if this peer founds the network (default 4)
  --space SIZE          keeps copies of the application's files, up to this size, such as 500M or 50G
  --module FILE         an ES module whose default export is called with the ring
  --page URL|FILE       the application's own page; its Tabring.join becomes the always-on peer
  --leave-ms N          above 0: at shutdown, hands the replicas to the members that are online, within this
                        time (default 0: they stay in the folder)
  --backups FOLDER      writes snapshots of the network into this folder
  --backup-every TIME   their interval, such as 30m, 6h or 7d (default 24h)
  --backup-keep N       how many are kept (default 7)
  --no-backup-files     leaves the files and attachments out of them
  --recipient KEY       encrypts them for this public key of age; may be repeated
  --browser-flag=FLAG   an extra flag for the browser; may be repeated
  --help                print this help
Environment: TABRING_SECRET, the secret of a closed network; CHROME_PATH, the path of Chromium or Chrome.
On Ctrl+C or SIGTERM it keeps its replicas, and keys wait until it is back with the same folder.`;

export interface CommandOptions {
  readonly network: string;
  readonly signaling: string | undefined;
  /** Where the signaling server of this command listens; null for none. */
  readonly serve: Address | null;
  /** Whether that server has tunnels. */
  readonly hasTunnels: boolean;
  /** Where the health route and the metrics are served; null for nowhere. */
  readonly serveStatus: Address | null;
  /** Where WebSocket clients are served; null for nowhere. */
  readonly serveClients: ClientsOptions | null;
  readonly schedule: Schedule | null;
  readonly data: string;
  readonly tabCount: number;
  readonly degree: number | undefined;
  /** Bytes offered for files; undefined if the peer keeps none. */
  readonly space: number | undefined;
  readonly application: Application | null;
  readonly leaveMs: number;
  readonly browserFlags: readonly string[];
}

/** `home` holds the default data folder. Throws an `Error` that names the mistake. */
export function parseOptions(args: readonly string[], home: string): CommandOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      ...NETWORK_OPTIONS,
      'serve-signaling': TEXT,
      'no-tunnels': { type: 'boolean' },
      'serve-status': TEXT,
      'serve-clients': TEXT,
      'clients-url': TEXT,
      data: TEXT,
      tabs: TEXT,
      degree: TEXT,
      space: TEXT,
      module: TEXT,
      page: TEXT,
      'leave-ms': TEXT,
      ...SCHEDULE_OPTIONS,
    },
  });
  const { degree, 'serve-signaling': serve, 'serve-status': serveStatus } = values;
  const hasTunnels = values['no-tunnels'] !== true;
  if (!hasTunnels && serve === undefined) throw new Error('--no-tunnels needs --serve-signaling');
  return {
    network: networkOf(values),
    signaling: checkSignaling(values.signaling) ?? undefined,
    serve: serve === undefined ? null : addressOf('--serve-signaling', serve),
    hasTunnels,
    serveStatus: serveStatus === undefined ? null : addressOf('--serve-status', serveStatus),
    serveClients: clientsOf(values),
    data: dataFolderOf(values, home),
    schedule: scheduleOf(values),
    tabCount: integer('--tabs', values.tabs ?? '1', [1, TAB_COUNT_MAX]),
    degree: degree === undefined ? undefined : checkDegree(integer('--degree', degree, [1, 8])),
    space: spaceOf(values),
    application: applicationOf(values),
    leaveMs: integer('--leave-ms', values['leave-ms'] ?? '0', [0, LEAVE_MS_MAX]),
    browserFlags: values['browser-flag'] ?? [],
  };
}

function clientsOf(values: {
  'serve-clients'?: string;
  'clients-url'?: string;
  page?: string;
  module?: string;
}): ClientsOptions | null {
  const { 'serve-clients': serve, 'clients-url': url } = values;
  if (serve === undefined) {
    if (url === undefined) return null;
    throw new Error('--clients-url needs --serve-clients');
  }
  const address = addressOf('--serve-clients', serve);
  if (url === undefined) ownUrl(address);
  const checked = url === undefined ? undefined : checkClientsUrl('--clients-url', url);
  if ((values.page ?? values.module) === undefined) {
    throw new Error(
      '--serve-clients needs --module or --page, whose code calls serve with the rules',
    );
  }
  return { ...address, url: checked };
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

export function applicationOf({
  page,
  module,
}: {
  page?: string;
  module?: string;
}): Application | null {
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
