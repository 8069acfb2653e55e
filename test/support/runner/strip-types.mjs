/*
 * The module loader of the tests. It compiles each file once for all processes. tsx costs each process a second more,
 * also for the libraries that it loads. It also makes every function keep its name, which costs a call for each closure
 * that is created: simulations take a quarter longer with it.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { register } from 'node:module';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isMainThread } from 'node:worker_threads';

const ROOT = new URL('../../../', import.meta.url);
const CACHE = new URL('node_modules/.cache/strip-types/', ROOT);
const read = path => readFileSync(new URL(path, ROOT), 'utf8');
const { compilerOptions } = JSON.parse(read('tsconfig.json'));
const { paths } = compilerOptions;

/** Everything that decides the output, except the file itself. */
const settings = createHash('sha1');
for (const path of [import.meta.url, 'tsconfig.json', 'node_modules/vite/package.json']) {
  settings.update(read(path));
}

// Node loads this file a second time, in the thread that runs module hooks.
if (isMainThread) {
  register(import.meta.url);
  process.setSourceMapsEnabled(true);
}

/** The demo imports the package by name. As in tsx and Vite, the names lead to the sources, not to a build. */
export function resolve(specifier, context, next) {
  const isEntry = Object.hasOwn(paths, specifier);
  return next(isEntry ? new URL(paths[specifier][0], ROOT).href : specifier, context);
}

/** The cache is keyed by content, so the copies of the tree that hold mutants share it. */
export async function load(url, context, next) {
  if (!url.endsWith('.ts')) return next(url, context);
  const path = fileURLToPath(url);
  const text = readFileSync(path, 'utf8');
  const name = `${basename(path)}-${settings.copy().update(text).digest('hex')}`;
  const cached = new URL(name, CACHE);
  if (!existsSync(cached)) {
    // Other processes must never read half a file.
    const draft = new URL(`${name}.${process.pid}`, CACHE);
    mkdirSync(CACHE, { recursive: true });
    writeFileSync(draft, await transform(text, path));
    renameSync(draft, cached);
  }
  return { format: 'module', source: readFileSync(cached, 'utf8'), shortCircuit: true };
}

async function transform(text, path) {
  const { transformWithOxc } = await import('vite');
  const { code, map } = await transformWithOxc(text, path, { target: 'es2023' });
  // Oxc imports the helpers of decorators from a package that only its bundler has. esbuild writes them into the file.
  if (code.includes('@oxc-project/runtime/')) {
    const esbuild = await import('esbuild');
    const options = {
      loader: 'ts',
      target: 'es2023',
      sourcemap: 'inline',
      sourcefile: basename(path),
    };
    return (await esbuild.transform(text, { ...options, tsconfigRaw: { compilerOptions } })).code;
  }
  const relative = { ...map, sources: [basename(path)], sourcesContent: undefined };
  const encoded = Buffer.from(JSON.stringify(relative)).toString('base64');
  return `${code}\n//# sourceMappingURL=data:application/json;base64,${encoded}`;
}
