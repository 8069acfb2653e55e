#!/usr/bin/env node
import { parseArgs } from 'node:util';
import { checkMarkedName } from './marks.ts';
import { pathOf, startSignaling, type SignalingOptions } from './server.ts';

const USAGE = `tabring-signaling [--port 9000] [--host 127.0.0.1] [--path /signaling] [--always-on NAME]
In a clone of the repository: npm run signaling -- [--port 9000] …

Runs the signaling server, through which tabs of different browsers find each other.
  --port N       port to listen on (default 9000; 0 picks a free port)
  --host NAME    address to listen on (default 127.0.0.1, this machine only; 0.0.0.0 for all interfaces)
  --path PATH    base path of all routes (default /signaling)
  --grace-ms N   how long founding a network is delayed after the server starts or loses a member,
                 so that existing members can reconnect first (default 3000); a new device waits
                 three times as long after the last page with data has closed
  --always-on NAME
                 marks a network as having an always-on peer: a new device waits for a member instead
                 of founding an empty network; may be repeated
  --marks FILE   keeps the marks that peers set with the token across restarts
  --no-tunnels   does not carry the links of tabs between which WebRTC finds no route
  --vaults DIR   keeps an encrypted log in this folder for each network that asks for a vault
  --vault-size SIZE
                 limit of one vault's data, in bytes or with KiB, MiB or GiB (default 64MiB)
  --vaults-size SIZE
                 limit of all vaults' files together (default 10GiB)
  --vault-count N
                 maximum number of vaults (default 1000)
  --vault-rate N maximum number of new vaults in an hour (default 100)
  --help         print this help
Environment, for closed networks, whose names the server does not know:
  TABRING_SIGNALING_TOKEN          an always-on peer that presents this token marks its network;
                                   16 to 256 characters; needs --marks
Environment, for direct links across networks (by default tabs get no STUN or TURN server):
  STUN_URLS, TURN_URLS             addresses, separated by commas
  TURN_SECRET or TURN_SECRET_FILE  coturn's static-auth-secret; tabs get credentials that expire
  TURN_TTL_SECONDS                 lifetime of these credentials (default 86400)
  TURN_USERNAME, TURN_CREDENTIAL   fixed credentials, instead of a secret
GET PATH/health answers 200 while the server runs, and 503 if it cannot write its vaults.`;

const GRACE_MS_MAX = 60_000;
const VAULT_COUNT_MAX = 1_000_000;
const SIZE_UNITS = ['', 'KiB', 'MiB', 'GiB'];

class UsageError extends Error {}

function parseOptions(args: readonly string[]): SignalingOptions | null {
  const { port = '9000', host, path, help, 'grace-ms': grace, ...flags } = parse(args);
  if (help === true) return null;
  const { 'always-on': alwaysOn = [], marks: marksFile } = flags;
  checkFlag(() => pathOf(path === undefined ? {} : { path }));
  checkFlag(() => alwaysOn.map(checkMarkedName));
  if (marksFile === '') throw new UsageError('--marks must be the path of a file');
  const operatorToken = process.env['TABRING_SIGNALING_TOKEN'] || undefined;
  if (operatorToken !== undefined && marksFile === undefined) {
    const why = 'a restart while the always-on peer is away would lose its mark';
    throw new UsageError(`TABRING_SIGNALING_TOKEN needs --marks FILE: without it, ${why}`);
  }
  return {
    alwaysOn,
    operatorToken,
    marksFile,
    tunnels: flags['no-tunnels'] !== true,
    ...vaultOptions(flags),
    port: integer('--port', port, 65_535),
    ...(host === undefined ? {} : { host }),
    ...(path === undefined ? {} : { path }),
    ...(grace === undefined
      ? {}
      : { rendezvous: { graceMs: integer('--grace-ms', grace, GRACE_MS_MAX) } }),
  };
}

function vaultOptions(flags: ReturnType<typeof parse>): Partial<SignalingOptions> {
  const { vaults } = flags;
  if (vaults === '') throw new UsageError('--vaults must be the path of a folder');
  const limit = (name: Extract<keyof typeof flags, `vault${string}`>): number | undefined => {
    const text = flags[name];
    if (text === undefined) return undefined;
    if (vaults === undefined) throw new UsageError(`--${name} needs --vaults DIR`);
    return name.endsWith('size')
      ? size(`--${name}`, text)
      : integer(`--${name}`, text, VAULT_COUNT_MAX);
  };
  return {
    vaults,
    vaultSize: limit('vault-size'),
    vaultsSize: limit('vaults-size'),
    vaultCount: limit('vault-count'),
    vaultRate: limit('vault-rate'),
  };
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        port: { type: 'string', short: 'p' },
        host: { type: 'string' },
        path: { type: 'string' },
        'grace-ms': { type: 'string' },
        'always-on': { type: 'string', multiple: true },
        marks: { type: 'string' },
        'no-tunnels': { type: 'boolean' },
        vaults: { type: 'string' },
        'vault-size': { type: 'string' },
        'vaults-size': { type: 'string' },
        'vault-count': { type: 'string' },
        'vault-rate': { type: 'string' },
        help: { type: 'boolean', short: 'h' },
      },
    }).values;
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}

/** Runs a check whose message begins with the name of a flag. */
function checkFlag(check: () => unknown): void {
  try {
    check();
  } catch (error) {
    throw new UsageError(`--${messageOf(error)}`);
  }
}

function integer(name: string, text: string, max: number): number {
  const value = /^\d+$/.test(text) ? Number(text) : NaN;
  if (value <= max) return value;
  throw new UsageError(`${name} must be an integer from 0 to ${max}, got "${text}"`);
}

function size(name: string, text: string): number {
  const [, digits, unit = ''] = /^(\d+)([KMG]iB)?$/.exec(text) ?? [];
  const bytes = Number(digits) * 1024 ** SIZE_UNITS.indexOf(unit);
  if (Number.isSafeInteger(bytes)) return bytes;
  throw new UsageError(`${name} must be a size such as 500KiB, 64MiB or 10GiB, got "${text}"`);
}

async function main(): Promise<void> {
  const options = parseOptions(process.argv.slice(2));
  if (options === null) return console.log(USAGE);
  const server = await startSignaling({ ...options, onError: error => console.error(error) });
  console.log(`tabring signaling server: ${server.url}`);
  // A second signal, or a connection that will not end, does not get to wait.
  const stop = () => void server.close().then(() => process.exit(0));
  process.once('SIGINT', stop);
  process.once('SIGTERM', stop);
}

function explain(error: unknown): string {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  if (code === 'EADDRINUSE') return 'The port is in use: choose another one with --port.';
  if (code === 'EACCES') {
    return 'Permission denied for this port: choose one above 1023 with --port.';
  }
  if (code === 'EADDRNOTAVAIL' || code === 'ENOTFOUND') {
    return 'This machine has no such address: choose another one with --host.';
  }
  return messageOf(error);
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

try {
  await main();
} catch (error) {
  const isUsage = error instanceof UsageError;
  console.error(isUsage ? `${error.message}\n\n${USAGE}` : explain(error));
  process.exitCode = isUsage ? 2 : 1;
}
