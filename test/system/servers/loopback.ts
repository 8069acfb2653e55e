import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { skipWithout } from '../../../scripts/lab/programs.ts';
import { untilTrue, within } from '../../../scripts/lab/processes.ts';

const TIMEOUT_MS = 120_000;
const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` };

const succeeds = (script: string): boolean => spawnSync('sh', ['-c', script], { env }).status === 0;

/** The options of a test that runs these programs of Debian as their services do. */
export function needs(...programs: string[]): { readonly skip: string | false } {
  const missing = [...programs, 'openssl', 'ip', 'nsenter'].filter(
    name => !succeeds(`command -v ${name}`),
  );
  if (missing.length > 0) return { skip: skipWithout(...missing) };
  const isAble = succeeds(
    'test -e /etc/debian_version && unshare --net setpriv --reuid=nobody true',
  );
  return { skip: isAble ? false : 'needs root on Debian, and network namespaces' };
}

/** A network namespace that has only the loopback interface. Its servers can use fixed ports. */
export class Loopback {
  readonly #children: ChildProcess[] = [];
  readonly #holder = spawn(
    'unshare',
    ['--net', 'sh', '-c', 'ip link set lo up && echo up && exec cat'],
    { env },
  );
  /** The output of all programs. */
  said = '';

  async ready(): Promise<void> {
    await within('the network namespace', TIMEOUT_MS, once(this.#holder.stdout, 'data'));
  }

  /** Starts a program. `ended` resolves to its output. */
  start(command: readonly string[]): { ended(): Promise<string> } {
    const child = spawn('nsenter', [`--target=${this.#holder.pid}`, '--net', ...command], { env });
    this.#children.push(child);
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (data: Buffer) => {
        output += data.toString();
        this.said += data.toString();
      });
    }
    const closed = once(child, 'close').then(() => output);
    return { ended: () => within(command.join(' '), TIMEOUT_MS, closed) };
  }

  run(command: readonly string[]): Promise<string> {
    return this.start(command).ended();
  }

  async untilListening(port: number): Promise<void> {
    const line = new RegExp(`:${port.toString(16).padStart(4, '0')} 0+:0000 0A`, 'i');
    const isListening = (): boolean =>
      line.test(readFileSync(`/proc/${this.#holder.pid}/net/tcp`, 'utf8'));
    if (!(await untilTrue(isListening, Boolean, 30_000))) {
      throw new Error(`nothing listens on port ${port}`);
    }
  }

  /** On SIGTERM, nginx also ends its workers. */
  async close(): Promise<void> {
    const running = [...this.#children, this.#holder].filter(
      child => (child.exitCode ?? child.signalCode) === null,
    );
    for (const child of running) child.kill('SIGTERM');
    await within(
      'the end of the servers',
      TIMEOUT_MS,
      Promise.all(running.map(child => once(child, 'exit'))),
    );
  }
}

export async function withLoopback<T>(test: (network: Loopback) => Promise<T>): Promise<T> {
  const network = new Loopback();
  try {
    await network.ready();
    return await test(network);
  } catch (cause) {
    throw new Error(`${String(cause)}\nThe programs said:\n${network.said.slice(-4_000)}`, {
      cause,
    });
  } finally {
    await network.close();
  }
}
