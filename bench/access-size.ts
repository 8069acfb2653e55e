import { join } from 'node:path';
import { build, type Rolldown } from 'vite';
import { sizeOf } from '../scripts/build/sizes.ts';
import { ROOT } from '../scripts/root.ts';
import type { Row } from './table.ts';

const ENTRY = join(ROOT, 'bench/client-entry.js');
const CODE = `export { connect } from '../src/services/access/client/index.ts';
export { actions, collection, outbox } from '../src/services/collections/index.ts';`;

/** The code that a WebSocket client fetches: its entry, and the outbox that its first collection loads. */
export async function measureSize(): Promise<Row> {
  const { output } = (await build({
    configFile: false,
    logLevel: 'error',
    plugins: [
      {
        name: 'entry',
        resolveId: id => (id === ENTRY ? id : null),
        load: id => (id === ENTRY ? CODE : null),
      },
    ],
    build: {
      write: false,
      rolldownOptions: { input: ENTRY, preserveEntrySignatures: 'allow-extension' },
    },
  })) as Rolldown.RolldownOutput;
  const chunks = output.filter(file => file.type === 'chunk');
  const loaded = new Set(chunks.filter(({ isEntry, name }) => isEntry || name === 'engine'));
  for (const { imports } of loaded) {
    for (const chunk of chunks) if (imports.includes(chunk.fileName)) loaded.add(chunk);
  }
  const { brotli } = sizeOf(...Array.from(loaded, ({ code }) => code));
  return ['a WebSocket client with collections', `${Math.round(brotli / 1_000)} kB`, '55 kB'];
}
