import { spawn, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

/** From the start of Node to listening; it compiles TypeScript on a machine that may be busy. */
const START_TIMEOUT_MS = 30_000;
/** A server that does not close its connections in this time is ended. */
const STOP_TIMEOUT_MS = 5_000;

/** Lines kept for the error of a server that does not start. */
const LINE_COUNT_MAX = 20;

/**
 * Preloaded into the server: it ends when the process that started it is gone, however that went
 * (a killed parent runs no handlers, but its end of the channel closes).
 */
const LEASH = `data:text/javascript,${encodeURIComponent(
  'process.channel?.unref(); process.on("disconnect", () => process.exit(0));',
)}`;

export interface SignalingProcessOptions {
  /** 0 takes any free one. */
  readonly port: number;
  readonly host: string;
  /** Further options of `signaling/cli.ts`. */
  readonly args?: readonly string[];
  /** The arguments of Node that run the server. */
  readonly command: readonly string[];
  /** Default: that of this process. */
  readonly cwd?: string;
  /** Default: that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Takes the lines the server prints; those of a server that failed to start are in the error. */
  readonly onLine?: (line: string) => void;
}

/** A temporary folder for the vaults of a test's server, which creates it. */
export class TemporaryVaults {
  readonly path: string = join(tmpdir(), `tabring-vaults-${randomUUID()}`);
  /** The server's flags. A suite may create a vault in every test, so their number and rate are at the maximum. */
  readonly args: readonly string[] = [
    `--vaults=${this.path}`,
    '--vault-count=1000000',
    '--vault-rate=1000000',
  ];

  /** Call it after the server has stopped. */
  remove(): Promise<void> {
    return rm(this.path, { recursive: true, force: true });
  }
}

/** The signaling server as a process of its own, which can be stopped like the real thing. */
export class SignalingProcess {
  readonly #child: ChildProcess;
  readonly pid: number;
  /** What pages are given as `signaling`. */
  readonly url: string;
  readonly port: number;
  /** Resolves when the process has ended, with how it ended. */
  readonly ended: Promise<string>;

  private constructor(child: ChildProcess, url: string, ended: Promise<string>) {
    this.#child = child;
    this.pid = child.pid ?? 0;
    this.url = url;
    this.port = Number(new URL(url).port);
    this.ended = ended;
  }

  /** Resolves when the server accepts connections; rejects with what it said if it never does. */
  static async start(options: SignalingProcessOptions): Promise<SignalingProcess> {
    const { port, host, args = [], command, cwd, env, onLine } = options;
    const listen = ['--port', String(port), '--host', host, ...args];
    const child = spawn(process.execPath, ['--import', LEASH, ...command, ...listen], {
      cwd,
      env,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    const ended = new Promise<string>(resolve => {
      child.once('error', error => resolve(error.message));
      child.once('close', (code, signal) => resolve(signal ?? `code ${code}`));
    });
    const said: string[] = [];
    const take = (line: string): void => {
      onLine?.(line);
      if (said.length < LINE_COUNT_MAX) said.push(line);
    };
    let timer: NodeJS.Timeout | undefined;
    const url = await Promise.race([
      firstUrl(child, take),
      ended.then(() => null),
      new Promise<null>(resolve => (timer = setTimeout(() => resolve(null), START_TIMEOUT_MS))),
    ]);
    clearTimeout(timer);
    if (url !== null) return new SignalingProcess(child, url, ended);
    child.kill('SIGKILL');
    throw new Error(`The signaling server did not start. ${said.join('\n')}`.trim());
  }

  /** Ends the process: by asking for it, or at once. Resolves when it is gone. */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    this.#child.kill(signal);
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await this.ended;
    clearTimeout(timer);
  }
}

/** The address in what the server prints when it listens. Goes on taking all its lines. */
function firstUrl(child: ChildProcess, take: (line: string) => void): Promise<string> {
  return new Promise(resolve => {
    for (const stream of [child.stdout, child.stderr]) {
      if (stream === null) continue;
      createInterface({ input: stream }).on('line', line => {
        take(line);
        const url = /https?:\/\/\S+/.exec(line)?.[0];
        if (url !== undefined && stream === child.stdout) resolve(url);
      });
    }
  });
}
