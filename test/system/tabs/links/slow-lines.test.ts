import { execFile, spawnSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { skipWithout } from '../../../../scripts/lab/programs.ts';
import { long } from '../../../support/scale.ts';

const SCRIPT = fileURLToPath(new URL('hosts/slow-lines.ts', import.meta.url));
const TIMEOUT_MS = 4 * 60_000;

/** Why hosts with slow lines cannot be made here; false if they can. */
function problem(tools: readonly string[]): string | false {
  const missing = tools.filter(tool => spawnSync('which', [tool]).status !== 0);
  if (missing.length > 0) {
    return skipWithout(
      `${missing.join(', ')} (Debian: iproute2, vde-switch, vde-wirefilter, coturn)`,
    );
  }
  const tap = spawnSync('unshare', ['--net', '--mount', 'ip', 'tuntap', 'add', 't', 'mode', 'tap']);
  return tap.status !== 0 && 'needs root, network namespaces and /dev/net/tun';
}

describe('three hosts at 100 ms round trip and 1 % loss', () => {
  for (const way of ['direct', 'relay']) {
    const tools = ['ip', 'vde_switch', 'wirefilter', ...(way === 'relay' ? ['turnserver'] : [])];
    const skip = problem(tools);
    long(it)(`store 1 MB beside small writes, and suspect nobody (${way})`, { skip }, async () => {
      const args = ['--net', '--mount', process.execPath, '--import', 'tsx', SCRIPT, way];
      const { stdout } = await promisify(execFile)('unshare', args, { timeout: TIMEOUT_MS });
      process.stdout.write(stdout);
    });
  }
});
