import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, it } from 'node:test';
import { ROOT } from '../../support/runner/files.ts';
import { packedPackage } from '../../support/runner/package.ts';
import { createProject } from '../../system/application/install-package.ts';

/*
 * Goal: the examples that an editor shows for a call are correct programs. Method: each `@example` in the declarations
 * of the packed package becomes a module of an application, which is compiled strictly against that package.
 */

/** The calls that applications use most, by the name of the file that declares them. */
const MOST_USED = {
  tabring: [
    'join',
    'newSecret',
    'forget',
    'on',
    'close',
    'changeSecret',
    'detachVault',
    'deleteVault',
  ],
  'ring-data': ['transaction', 'put', 'get', 'observe'],
  collection: ['collection', 'get', 'insert', 'put', 'update', 'delete', 'in', 'where', 'search'],
  query: ['orderBy', 'page', 'all', 'count', 'observe'],
  live: ['live'],
  actions: ['actions'],
  outbox: ['outbox'],
  'use-ring': ['useRing'],
  'use-rows': ['useRows'],
  'use-live': ['useLive'],
};

/** The names that an example may use without declaring them. */
const GIVEN = `
declare const ring: import('tabring').Tabring;
declare const tasks: import('tabring/collections').Collection<{
  id: string;
  title: string;
  owner: string;
  done: boolean;
}>;`;

/** A doc comment, and the name of what it describes. */
const DOCUMENTED = /\/\*\*([^]*?)\*\/\s*(?:(?:export|declare|function|class|const|static) )*(\w*)/g;

interface Example {
  /** The file and the name, as in `query.count`. */
  readonly call: string;
  readonly language: string;
  readonly code: string;
}

function examplesIn(path: string): Example[] {
  const examples: Example[] = [];
  for (const [, comment = '', name] of readFileSync(path, 'utf8').matchAll(DOCUMENTED)) {
    const call = `${basename(path, '.d.ts')}.${name}`;
    const [, ...tags] = comment.replaceAll(/^ *\* ?/gm, '').split('@example');

    for (const tag of tags) {
      const [, language, code] = /^\n```(tsx?)\n([^]*?)```/.exec(tag) ?? [];
      assert.ok(language && code, `the example of ${call} must be a block of ts or tsx`);
      examples.push({ call, language, code });
    }
  }
  return examples;
}

/** Returns the compiler's errors, each on a line that begins with the example's call. */
function compile(examples: readonly Example[]): string[] {
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    target: 'es2022',
    module: 'preserve',
    jsx: 'react-jsx',
    types: [],
  };
  const files: Record<string, string> = {
    'tsconfig.json': JSON.stringify({ compilerOptions }),
    'given.d.ts': GIVEN,
  };
  for (const [index, { call, language, code }] of examples.entries()) {
    files[`${call}.${index}.${language}`] = `${code}\nexport {};`;
  }

  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc');
  const options = { cwd: createProject(files), encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [tsc], options);
  return status === 0 ? [] : (stdout + stderr).trim().split('\n');
}

describe('the examples in doc comments', () => {
  const types = join(packedPackage(), 'dist/types');
  const examples = readdirSync(types, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.d.ts'))
    .flatMap(name => examplesIn(join(types, name)));

  it('cover the most used calls', () => {
    const covered = new Set(examples.map(({ call }) => call));
    const missing = Object.entries(MOST_USED)
      .flatMap(([file, names]) => names.map(name => `${file}.${name}`))
      .filter(call => !covered.has(call));
    assert.deepEqual(missing, []);
  });

  it('compile', () => {
    assert.deepEqual(compile(examples), []);
  });

  it('would not compile with a misspelled field', () => {
    const code = "await tasks.update('rent', { titel: 'Pay' });";
    assert.match(compile([{ call: 'wrong', language: 'ts', code }]).join(), /^wrong.*titel/);
  });
});
