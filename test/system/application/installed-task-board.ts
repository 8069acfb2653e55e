import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer, type ViteDevServer } from 'vite';
import { ROOT } from '../../support/runner/files.ts';
import { installPackage } from './install-package.ts';

const FILES = {
  'index.html': `<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8" />
    <title>Tasks</title>
    <link rel="stylesheet" href="/style.css" />
  </head>
  <body><main id="board"></main><script type="module" src="/main.tsx"></script></body>
</html>
`,
  // The demo's own entry also starts the header that all demo pages share.
  'main.tsx': `import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { useRing } from 'tabring/react';
import { Board } from './board.tsx';

function App() {
  const { ring, error } = useRing({ network: 'tasks', signaling: import.meta.env.VITE_SIGNALING });
  const name = new URLSearchParams(location.search).get('name') ?? 'Guest';
  if (error) return <p role="alert">{String(error)}</p>;
  return ring && <Board ring={ring} name={name} />;
}

createRoot(document.querySelector('main')!).render(<StrictMode><App /></StrictMode>);
`,
  'package.json': JSON.stringify({ private: true, type: 'module' }),
  // As Vite's template for React and TypeScript has it.
  'tsconfig.json': JSON.stringify({
    compilerOptions: {
      target: 'ES2023',
      lib: ['ES2023', 'DOM', 'DOM.Iterable'],
      module: 'ESNext',
      moduleResolution: 'bundler',
      allowImportingTsExtensions: true,
      verbatimModuleSyntax: true,
      jsx: 'react-jsx',
      types: ['vite/client'],
      skipLibCheck: true,
      strict: true,
      noEmit: true,
    },
  }),
};

/**
 * The task board of `demo/tasks` as an application's developer has it: in a folder of its own, with the packed package in
 * `node_modules`, served by Vite for development, and with the signaling server that comes with the package.
 */
export class InstalledTaskBoard {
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

  static async start(): Promise<InstalledTaskBoard> {
    const folder = mkdtempSync(join(tmpdir(), 'tabring-task-board-'));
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
    return new InstalledTaskBoard(folder, server, signaling);
  }

  /** What the compiler says about the board and the declarations of the package; nothing if all is well. */
  compile(): string {
    const compiler = join(this.#folder, 'node_modules/typescript/bin/tsc');
    return spawnSync(process.execPath, [compiler], { cwd: this.#folder, encoding: 'utf8' }).stdout;
  }

  async close(): Promise<void> {
    this.#signaling.kill();
    await this.#server.close();
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Writes the application's files, and installs the package. */
function install(folder: string): void {
  cpSync(join(ROOT, 'demo/tasks'), folder, { recursive: true });
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text);
  installPackage(folder);
}
