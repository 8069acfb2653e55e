import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer, type ViteDevServer } from 'vite';
import { ROOT } from '../../support/runner/files.ts';
import { installPackage } from './install-package.ts';

const PAGE = `<!doctype html>
<html lang="en">
  <head><meta charset="utf-8" /><title>Tasks</title></head>
  <body><script type="module" src="/main.tsx"></script></body>
</html>
`;

const MANIFEST = { private: true, type: 'module' };
const COMPILER = { compilerOptions: { jsx: 'react-jsx' } };

/**
 * The task board of `board/` as its developer has it: in a folder of its own, with the packed package in
 * `node_modules`, served by Vite for development (so that React's StrictMode mounts everything twice), and
 * with the signaling server that comes with the package.
 */
export class InstalledBoard {
  /** `http://127.0.0.1:PORT/` */
  readonly url: string;
  readonly #folder: string;
  readonly #server: ViteDevServer;
  readonly #signaling: ChildProcess;

  private constructor(folder: string, server: ViteDevServer, signaling: ChildProcess) {
    this.#folder = folder;
    this.#server = server;
    this.#signaling = signaling;
    this.url = server.resolvedUrls?.local[0] ?? '';
  }

  static async start(): Promise<InstalledBoard> {
    const folder = mkdtempSync(join(tmpdir(), 'tabring-board-'));
    install(folder);
    const command = join(folder, 'node_modules/tabring/dist/tabring-signaling.js');
    const signaling = spawn(process.execPath, [command, '--port', '0']);
    const [line] = (await once(signaling.stdout, 'data')) as [Buffer];
    process.env['VITE_SIGNALING'] = /http:\S+/.exec(line.toString())?.[0];
    const server = await createServer({
      root: folder,
      configFile: false,
      logLevel: 'warn',
      server: { host: '127.0.0.1', port: 0, watch: null },
    });
    await server.listen();
    return new InstalledBoard(folder, server, signaling);
  }

  async close(): Promise<void> {
    this.#signaling.kill();
    await this.#server.close();
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Writes the application's files, and installs the package. */
function install(folder: string): void {
  cpSync(join(ROOT, 'test/system/application/board'), folder, { recursive: true });
  writeFileSync(join(folder, 'index.html'), PAGE);
  writeFileSync(join(folder, 'package.json'), JSON.stringify(MANIFEST));
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(COMPILER));
  installPackage(folder);
}
