import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Writable } from 'node:stream';
import { ONLY_THIS_MACHINE } from '../../../scripts/chromium.ts';
import { untilTrue, within } from '../../../scripts/lab/processes.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { packedPackage } from '../../support/runner/package.ts';

export const PATIENCE_MS = 90_000;

/** One run of the packed command. `output` has both of its streams. */
export class Run {
  output = '';
  stdout = '';
  readonly #ended: Promise<[number | null]>;
  readonly #stdin: Writable;
  readonly #kill: (signal: NodeJS.Signals) => void;

  constructor(args: readonly string[], how: { cwd: string; secret: string; input: string | null }) {
    const env = { ...process.env, TABRING_SECRET: how.secret, npm_command: 'test' };
    const child = spawn(process.execPath, args, { cwd: how.cwd, env });
    this.#stdin = child.stdin.on('error', () => {}); // It may end without reading.
    if (how.input !== null) this.type(how.input);
    child.stdout.on('data', text => (this.stdout += String(text)));
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', text => (this.output += String(text)));
    }
    this.#ended = once(child, 'close') as Promise<[number | null]>;
    this.#kill = signal => void child.kill(signal);
  }

  /** Gives the command all of its input. */
  type(input: string): void {
    this.#stdin.end(input);
  }

  async said(pattern: RegExp): Promise<RegExpExecArray> {
    await untilTrue(
      () => this.output,
      text => pattern.test(text),
      PATIENCE_MS,
    );
    return pattern.exec(this.output) ?? assert.fail(`no ${pattern} in:\n${this.output}`);
  }

  /** Waits for its end, and checks its exit code and output. */
  async ends(code: number, pattern = /^/): Promise<string> {
    const [found] = await within('the command', PATIENCE_MS, this.#ended).catch((error: Error) =>
      assert.fail(`${error.message}\n${this.output}`),
    );
    assert.equal(found, code, this.output);
    assert.match(this.output, pattern);
    return this.stdout;
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.#kill(signal);
    await this.#ended;
  }
}

/** Runs `tabring-member` of the packed package in a folder of its own. */
export class Operator {
  readonly folder = temporaryFolder();
  readonly bin = join(packedPackage(), 'dist/tabring-member.js');
  readonly runs: Run[] = [];
  readonly #signaling: string;
  secret: string;

  constructor(signaling: string, secret: string) {
    this.#signaling = signaling;
    this.secret = secret;
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  /** `input`: what the operator types; null if the test calls `type` later. */
  run(line: string, input: string | null = ''): Run {
    const reach = ['--signaling', this.#signaling, `--browser-flag=${ONLY_THIS_MACHINE}`];
    const args = [this.bin, ...line.split(' '), ...(line.includes('--network') ? reach : [])];
    const run = new Run(args, { cwd: this.folder, secret: this.secret, input });
    this.runs.push(run);
    return run;
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.runs.map(run => run.stop()));
  }
}
