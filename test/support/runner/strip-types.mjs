/*
 * A module loader for the core tests. tsx makes every function keep its name, which costs a call for each closure
 * that is created: simulations take a quarter longer with it.
 */
import { readFile } from 'node:fs/promises';
import { register } from 'node:module';
import { fileURLToPath } from 'node:url';
import { isMainThread } from 'node:worker_threads';

const TSCONFIG = new URL('../../../tsconfig.json', import.meta.url);
const { paths } = JSON.parse(await readFile(TSCONFIG, 'utf8')).compilerOptions;

// Node loads this file a second time, in the thread that runs module hooks.
if (isMainThread) {
  register(import.meta.url);
  process.setSourceMapsEnabled(true);
}

/** The demo imports the package by name. As in tsx and Vite, the names lead to the sources, not to a build. */
export function resolve(specifier, context, next) {
  const isEntry = Object.hasOwn(paths, specifier);
  return next(isEntry ? new URL(paths[specifier][0], TSCONFIG).href : specifier, context);
}

export async function load(url, context, next) {
  if (!url.endsWith('.ts')) return next(url, context);
  const { transformWithOxc } = await import('vite');
  const path = fileURLToPath(url);
  const text = await readFile(path, 'utf8');
  const { code, map } = await transformWithOxc(text, path, { target: 'es2023' });
  const encoded = Buffer.from(JSON.stringify(map)).toString('base64');
  const source = `${code}\n//# sourceMappingURL=data:application/json;base64,${encoded}`;
  return { format: 'module', source, shortCircuit: true };
}
