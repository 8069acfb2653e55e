import { execFile, execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { CHROMIUM_FLAGS } from '../../../../../scripts/chromium.ts';
import { ROOT } from '../../../../support/runner/files.ts';

/** `loopback`: nothing but that. `interface`: what `.ci/netns` gives a command, to be taken away. */
export type Network = 'loopback' | 'interface';

/** A scenario opens some tabs; a busy machine takes a minute for it. */
const SCENARIO_TIMEOUT_MS = 4 * 60_000;

const UNSHARE = ['--net', ...(process.getuid?.() === 0 ? [] : ['--user', '--map-root-user'])];
const LOOPBACK = 'PATH=$PATH:/usr/sbin:/sbin; ip link set lo up && exec "$0" "$@"';

/** Why no network namespace can be made here; null if one can. */
export function namespaceProblem(): string | null {
  try {
    execFileSync('unshare', [...UNSHARE, 'sh', '-c', LOOPBACK, 'true'], { stdio: 'pipe' });
    return null;
  } catch (error) {
    return `no network namespaces here: ${error instanceof Error ? error.message.trim() : String(error)}`;
  }
}

/**
 * Runs a script of this folder, its server and its browser in a network namespace of their own. Rejects
 * with what it said if it fails.
 */
export async function runIn(network: Network, script: string): Promise<void> {
  const path = fileURLToPath(new URL(script, import.meta.url));
  const command = [process.execPath, ...process.execArgv, path];
  const [program, args] =
    network === 'interface'
      ? [`${ROOT}/.ci/netns`, command]
      : ['unshare', [...UNSHARE, 'sh', '-c', LOOPBACK, ...command]];
  const options = { cwd: ROOT, timeout: SCENARIO_TIMEOUT_MS };
  const { stdout } = await promisify(execFile)(program, args, options);
  process.stdout.write(stdout);
}

/**
 * Has Chromium hide local addresses behind mDNS names, as it does for users: of two such flags it heeds
 * the last one.
 */
export const HIDES_ADDRESSES: readonly string[] = CHROMIUM_FLAGS.filter(flag =>
  flag.startsWith('--disable-features='),
).map(flag => flag.replace('WebRtcHideLocalIpsWithMdns,', ''));
