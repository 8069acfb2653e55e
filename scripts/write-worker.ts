import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { transformWithOxc } from 'vite';
import { ROOT } from './root.ts';

const SOURCE = join(ROOT, 'src/services/files/disk/blob-worker.ts');
export const GENERATED = join(ROOT, 'src/services/files/disk/worker-source.ts');

/** The module that has the worker of the file store as text. */
export async function workerModule(): Promise<string> {
  const { code } = await transformWithOxc(readFileSync(SOURCE, 'utf8'), SOURCE);
  const text = code
    .replaceAll(/^\s*(\/\/.*|\/\*[^]*?\*\/|export \{\};)\n/gm, '')
    .replaceAll(/[\\`]|\$\{/g, '\\$&');
  return `// Generated from blob-worker.ts by \`npm run worker\`.

/** As text, the worker needs no file of its own and no support from a bundler. */
export const WORKER_SOURCE = \`
${text}\`;
`;
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  writeFileSync(GENERATED, await workerModule());
}
