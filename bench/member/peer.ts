import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ONLY_THIS_MACHINE } from '../../scripts/chromium.ts';
import { untilTrue } from '../../scripts/lab/processes.ts';
import { ROOT } from '../../scripts/root.ts';

export const NETWORK = 'bench';
const PATIENCE_MS = 600_000;

/** Megabytes of proportional memory. `own` is without the mapped files, which the system may drop. */
export type Memory = { readonly all: number; readonly own: Readonly<Record<string, number>> };

/** The built command `tabring-member` with a module, in a temporary folder. Linux only. */
export class BenchPeer {
  readonly folder = mkdtempSync(join(tmpdir(), 'tabring-bench-'));
  log = '';
  #child: ChildProcess | null = null;
  #closed: Promise<unknown> = Promise.resolve();

  start(module: string, args: readonly string[] = []): void {
    writeFileSync(join(this.folder, 'peer.js'), module);
    const words = `--network ${NETWORK} --serve-signaling 0 --data data --module peer.js`.split(
      ' ',
    );
    this.#spawn([...words, ...args]);
  }

  /** Runs a subcommand on the folder. Resolves to its exit code. */
  async run(...args: string[]): Promise<number | null> {
    const words = [...args, '--network', NETWORK, '--data', 'data'];
    const [code] = (await once(this.#spawn(words), 'close')) as [number | null];
    return code;
  }

  #spawn(words: readonly string[]): ChildProcess {
    const flags = [ONLY_THIS_MACHINE, '--enable-precise-memory-info'].map(
      flag => `--browser-flag=${flag}`,
    );
    const bin = join(ROOT, 'dist/tabring-member.js');
    this.log = '';
    this.#child = spawn(process.execPath, [bin, ...words, ...flags], {
      cwd: this.folder,
      env: { ...process.env, npm_command: 'bench' }, // It then ends with this process.
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', text => (this.log += String(text)));
    }
    this.#closed = once(this.#child, 'close');
    return this.#child;
  }

  async said(pattern: RegExp, patienceMs = PATIENCE_MS): Promise<RegExpExecArray> {
    const isDone = (log: string): boolean => pattern.test(log) || this.#child?.exitCode !== null;
    if (!pattern.test(await untilTrue(() => this.log, isDone, patienceMs))) await this.stop();
    const found = pattern.exec(this.log);
    if (found) return found;
    throw new Error(`the peer has not logged ${pattern}; did you run npm run build?\n${this.log}`);
  }

  memory(): Memory {
    const own: Record<string, number> = { command: 0, browser: 0, pages: 0, others: 0 };
    let all = 0;
    for (const pid of treeOf(String(this.#child?.pid))) {
      const [line, sizes] = [read(`${pid}/cmdline`), read(`${pid}/smaps_rollup`)];
      const megabytes = (name: string): number =>
        (Number(new RegExp(`${name}: +(\\d+)`).exec(sizes)?.[1] ?? 0) * 1_024) / 1e6;
      const kind = kindOf(line);
      own[kind] = (own[kind] ?? 0) + megabytes('Pss_Anon');
      all += megabytes('Pss');
    }
    return { all, own };
  }

  async stop(): Promise<void> {
    this.#child?.kill();
    await this.#closed;
  }

  /** Ends all its processes at one instant. */
  async powerOff(): Promise<void> {
    const pids = treeOf(String(this.#child?.pid)).map(Number);
    for (const signal of ['SIGSTOP', 'SIGKILL'] as const) {
      for (const pid of pids) unlessEnded(() => process.kill(pid, signal));
    }
    await this.#closed;
  }

  async remove(): Promise<void> {
    await this.stop();
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

export function ownOf({ own }: Memory): number {
  return Object.values(own).reduce((sum, megabytes) => sum + megabytes, 0);
}

function kindOf(line: string): string {
  if (line.includes('--type=')) return line.includes('--type=renderer') ? 'pages' : 'others';
  return line.includes('--user-data-dir') ? 'browser' : 'command';
}

function treeOf(pid: string): string[] {
  const tasks = unlessEnded(() => readdirSync(`/proc/${pid}/task`)) ?? [];
  const children = tasks.flatMap(task => read(`${pid}/task/${task}/children`).match(/\d+/g) ?? []);
  return [pid, ...children.flatMap(treeOf)];
}

function read(path: string): string {
  return unlessEnded(() => readFileSync(`/proc/${path}`, 'utf8')) ?? '';
}

function unlessEnded<T>(look: () => T): T | null {
  try {
    return look();
  } catch {
    return null; // The process has ended meanwhile.
  }
}
