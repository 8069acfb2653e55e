/*
 * The module loader of the tests. It compiles each file once for all processes. tsx costs each process a second more,
 * also for the libraries that it loads. It also makes every function keep its name, which costs a call for each closure
 * that is created: simulations take a quarter longer with it. Node's own type stripping knows neither decorators nor
 * the class fields of tsconfig.json.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire, enableCompileCache, registerHooks } from 'node:module';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';

const require = createRequire(import.meta.url);
const ROOT = new URL('../../../', import.meta.url);
const CACHE = new URL('node_modules/.cache/strip-types/', ROOT);
const read = path => readFileSync(new URL(path, ROOT), 'utf8');
const { compilerOptions } = JSON.parse(read('tsconfig.json'));
const { paths } = compilerOptions;

/** Everything that decides the output, except the file itself. */
const settings = createHash('sha1');
for (const path of [import.meta.url, 'tsconfig.json', 'node_modules/rolldown/package.json']) {
  settings.update(read(path));
}

registerHooks({ resolve, load });
enableCompileCache(fileURLToPath(new URL('node_modules/.cache/compiled/', ROOT)));
process.setSourceMapsEnabled(true);

/** The demo imports the package by name. As in tsx and Vite, the names lead to the sources, not to a build. */
function resolve(specifier, context, next) {
  const isEntry = Object.hasOwn(paths, specifier);
  return next(isEntry ? new URL(paths[specifier][0], ROOT).href : specifier, context);
}

/** The cache is keyed by content, so the copies of the tree that hold mutants share it. */
function load(url, context, next) {
  if (!url.endsWith('.ts')) return next(url, context);
  const path = fileURLToPath(url);
  const text = readFileSync(path, 'utf8');
  const name = `${basename(path)}-${settings.copy().update(text).digest('hex')}`;
  const cached = new URL(name, CACHE);
  if (!existsSync(cached)) {
    // Other processes must never read half a file.
    const draft = new URL(`${name}.${process.pid}`, CACHE);
    mkdirSync(CACHE, { recursive: true });
    writeFileSync(draft, transform(text, path));
    renameSync(draft, cached);
  }
  return { format: 'module', source: readFileSync(cached, 'utf8'), shortCircuit: true };
}

function transform(text, path) {
  const { transformSync } = require('rolldown/utils');
  const { code, map, errors } = transformSync(path, text, { target: 'es2023', sourcemap: true });
  if (errors.length > 0) throw errors[0];

  // Oxc imports the helpers of decorators from a package that only its bundler has. esbuild writes them into the file.
  if (code.includes('@oxc-project/runtime/')) {
    const esbuild = require('esbuild');
    const options = {
      loader: 'ts',
      target: 'es2023',
      sourcemap: 'inline',
      sourcefile: basename(path),
    };
    return esbuild.transformSync(text, { ...options, tsconfigRaw: { compilerOptions } }).code;
  }
  const relative = { ...map, sources: [basename(path)], sourcesContent: undefined };
  const encoded = Buffer.from(JSON.stringify(relative)).toString('base64');
  return `${code}\n//# sourceMappingURL=data:application/json;base64,${encoded}`;
}
