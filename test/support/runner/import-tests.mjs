/*
 * Makes Mocha's workers load test files with `import`. Mocha tries `require` first, which cannot read TypeScript. If
 * `import` then fails too, Mocha reports the SyntaxError of `require` and drops the real error.
 */
import { pathToFileURL } from 'node:url';
import loader from 'mocha/lib/nodejs/esm-utils.cjs';

loader.requireOrImport = file => import(pathToFileURL(file).href);
