import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import {
  chownSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { skipWithout } from './programs.ts';

const VERSIONS = '/usr/lib/postgresql';
const NOBODY = 65_534;

/** Tests look for it in what the server prints. */
export const POSTGRES_PASSWORD = 'made-up-password';

const BIN = (existsSync(VERSIONS) ? readdirSync(VERSIONS) : [])
  .sort((a, b) => Number(b) - Number(a))
  .map(version => join(VERSIONS, version, 'bin'))
  .find(folder => existsSync(join(folder, 'initdb')));

/** PostgreSQL refuses to run as root. */
const isRoot = process.getuid?.() === 0;
const USER = isRoot ? { uid: NOBODY, gid: NOBODY } : {};

/** `.ci/netns` makes any other user the root of a namespace that has no second user. */
const hasOneUser = (): boolean =>
  /^\s*0\s+\d+\s+1\s*$/.test(readFileSync('/proc/self/uid_map', 'utf8'));

/** The option `skip` of a test that needs PostgreSQL. */
export const postgresSkipReason: string | false =
  BIN === undefined
    ? skipWithout(`Debian's PostgreSQL in ${VERSIONS}`)
    : isRoot && hasOneUser() && 'PostgreSQL cannot run as the root of a user namespace';

/** Runs one statement on a connection of its own. */
export async function sql<Row = Record<string, unknown>>(
  url: string,
  text: string,
): Promise<Row[]> {
  const client = new pg.Client(url);
  await client.connect();
  try {
    return (await client.query(text)).rows as Row[];
  } finally {
    await client.end();
  }
}

/** A real PostgreSQL on loopback, with its data in a temporary folder. */
export class Postgres {
  /** The address of its first database. */
  readonly url: string;
  readonly #port: number;
  readonly #folder = mkdtempSync(join(tmpdir(), 'tabring-postgres-'));
  #process: ChildProcess | null = null;
  #databaseCount = 0;

  private constructor(port: number) {
    this.#port = port;
    this.url = `postgres://tabring:${POSTGRES_PASSWORD}@127.0.0.1:${port}/postgres`;
    process.once('exit', () => {
      this.#process?.kill('SIGQUIT');
      rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
    });
  }

  /** The caller must stop it. */
  static async start(): Promise<Postgres> {
    if (postgresSkipReason) throw new Error(postgresSkipReason);
    const probe = createServer();
    await once(probe.listen(0, '127.0.0.1'), 'listening');
    const postgres = new Postgres((probe.address() as AddressInfo).port);
    const cwd = postgres.#folder;
    writeFileSync(join(cwd, 'password'), POSTGRES_PASSWORD, { mode: 0o644 });
    if (isRoot) chownSync(cwd, NOBODY, NOBODY);
    const flags =
      '-D data -U tabring -A scram-sha-256 --pwfile password --no-sync --no-locale -E UTF8';
    execFileSync(`${BIN}/initdb`, flags.split(' '), { cwd, ...USER });
    await once(probe.close(), 'close');
    await postgres.start();
    return postgres;
  }

  /** Starts it again, with the same port and data. Resolves when it accepts connections. */
  async start(): Promise<void> {
    const settings = [
      `port=${this.#port}`,
      'listen_addresses=127.0.0.1',
      'unix_socket_directories=',
      'dynamic_shared_memory_type=mmap', // Otherwise a kill leaves files outside the folder.
    ];
    const args = ['-D', 'data', ...settings.flatMap(setting => ['-c', setting])];
    const child = spawn(`${BIN}/postgres`, args, { cwd: this.#folder, stdio: 'pipe', ...USER });
    this.#process = child;
    let said = '';
    await new Promise<void>((resolve, reject) => {
      child.stderr.on('data', (text: Buffer) => {
        said = (said + text.toString()).slice(-2_000);
        if (said.includes('ready to accept connections')) resolve();
      });
      child.on('error', reject).on('close', () => reject(new Error(`PostgreSQL ended: ${said}`)));
    });
  }

  /** The address of a new, empty database. */
  async newDatabase(): Promise<string> {
    const name = `test_${++this.#databaseCount}`;
    await sql(this.url, `create database ${name}`);
    return this.url.replace(/postgres$/, name);
  }

  /** Kills all its processes, as a crash would. */
  async kill(): Promise<void> {
    const child = this.#process;
    if (!child?.pid) return;
    child.kill('SIGSTOP'); // It must start no further process.
    while (!/\) T /.test(readFileSync(`/proc/${child.pid}/stat`, 'utf8'))) await sleep(1);
    const pids = readdirSync('/proc').filter(name => parentOf(name) === child.pid);
    for (const pid of pids) process.kill(Number(pid), 'SIGKILL');
    await this.#end('SIGKILL');
  }

  stop(): Promise<void> {
    return this.#end('SIGQUIT');
  }

  /** All its processes share the pipes, so these close when the last one has ended. */
  async #end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#process;
    this.#process = null;
    if (child?.kill(signal)) await once(child, 'close');
  }
}

function parentOf(pid: string): number | null {
  try {
    return Number(/\) \S (\d+)/.exec(readFileSync(`/proc/${Number(pid)}/stat`, 'utf8'))?.[1]);
  } catch {
    return null; // The name is no process, or the process has ended.
  }
}
