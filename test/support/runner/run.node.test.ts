import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { expect } from 'chai';
import Mocha from 'mocha';
import { temporaryFolder } from './built.ts';
import { longestFirst, saveDurations } from './durations.ts';
import { hasPart, isSystemTest, ROOT, runnerOf, SHORT_SIMULATIONS, testFiles } from './files.ts';
import { keepPart, type Part } from './parts.ts';
import { SHORT_CASES, WITHOUT_SHORT_CASE } from './slow-files.ts';

/** Runs `npm test -- …` without npm. */
function runTests(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['--import', 'tsx', 'test/run.ts', ...args],
    { cwd: ROOT, env: { ...process.env, ...env }, encoding: 'utf8', timeout: 60_000 },
  );
  return { status, stderr, lastLine: stdout.trimEnd().split('\n').at(-1) };
}

describe('npm test', () => {
  it('refuses options it does not know, without running anything', () => {
    const { status, stderr } = runTests(['--fast']);
    expect(status).to.equal(2);
    expect(stderr).to.match(/Unknown option '--fast'/);
  });

  it('refuses a runner it does not have', () => {
    const { status, stderr } = runTests(['--only', 'moon']);
    expect(status).to.equal(2);
    expect(stderr).to.match(/--only is core, page or node, not "moon"/);
  });

  it('fails when no test ran', () => {
    const { status, lastLine } = runTests(['no-file-has-this-in-its-path']);
    expect(lastLine).to.equal('0 passed, 0 failed');
    expect(status).to.equal(1);
  });

  it('fails when the browser it is told to use does not exist', () => {
    const { status, lastLine } = runTests(['api/tabring.page'], {
      CHROME_PATH: '/nowhere/chromium',
    });
    expect(lastLine).to.equal('0 passed, 1 failed');
    expect(status).to.equal(1);
  });
});

/** Runs a test file with this text in one runner, and returns the output. */
function runFile(
  runner: 'core' | 'node',
  text: string,
  env: Readonly<Record<string, string>> = {},
): string {
  const folder = temporaryFolder();
  const file = join(folder, runner === 'core' ? 'example.test.ts' : 'example.test.mjs');
  writeFileSync(file, text);
  const loader = './test/support/runner/strip-types.mjs';
  const args = ['--import', loader, `test/support/runner/${runner}.ts`, join(folder, 'out'), file];
  const whole = { ...process.env, NODE_TEST_CONTEXT: undefined, TABRING_LONG: '', ...env };
  return spawnSync(process.execPath, args, {
    cwd: ROOT,
    env: whole,
    encoding: 'utf8',
    timeout: 60_000,
  }).stdout;
}

describe('the node runner', () => {
  it('reports long tests and suites as skipped, and runs them with --long', () => {
    const text = `import { describe, it } from 'node:test';
      import { long } from ${JSON.stringify(import.meta.resolve('../scale.ts'))};
      long(it)('test', { skip: false }, () => {});
      long(describe)('suite', () => it('inner', () => { throw new Error('ran'); }));`;
    expect(runFile('node', text)).to.match(/^skip .*: test\nskip .*: suite\n$/);
    expect(runFile('node', text, { TABRING_LONG: '1' })).to.match(
      /^ok .*: test .*\nFAIL .*: suite > inner\n/,
    );
  });

  it('fails a test whose program is missing, but only in a CI that can install it', () => {
    const text = `import { describe, it } from 'node:test';
      import { skipWithout } from ${JSON.stringify(import.meta.resolve('../../../scripts/lab/programs.ts'))};
      import { long } from ${JSON.stringify(import.meta.resolve('../scale.ts'))};
      describe('suite', { skip: skipWithout('moon') }, () => it('inner', () => {}));
      it('other', { skip: 'needs a build' }, () => {});
      long(it)('long', { skip: skipWithout('moon') }, () => {});`;
    const marksOf = (CI: string) => runFile('node', text, { CI }).match(/^\w+/gm);
    const canInstall =
      process.getuid?.() === 0 &&
      existsSync('/etc/debian_version') &&
      !existsSync('/run/systemd/system');
    expect(marksOf('')).to.eql(['skip', 'skip', 'skip']);
    expect(marksOf('true')).to.eql([canInstall ? 'FAIL' : 'skip', 'skip', 'skip']);
  });

  it('fails a file that has no test', () => {
    expect(runFile('node', '')).to.match(/^FAIL .*: the file has no test/);
  });
});

describe('durations', () => {
  it('are saved for files that passed and exist, and put unknown files first', () => {
    const path = join(temporaryFolder(), 'durations.json');
    writeFileSync(path, JSON.stringify({ gone: 9, LICENSE: 5, 'README.md': 1 }));
    const took = (ms: number, failed = 0) => ({ passed: 1, failed, skipped: 0, ms });
    saveDurations({ LICENSE: took(10, 1), 'README.md': took(7_240) }, path);
    expect(JSON.parse(readFileSync(path, 'utf8'))).to.eql({ LICENSE: 5, 'README.md': 7.2 });
    const order = longestFirst(['LICENSE', 'README.md', 'new'], path);
    expect(order).to.eql(['new', 'README.md', 'LICENSE']);
  });
});

describe('the core runner', () => {
  it('shows why a test file cannot be imported', () => {
    const output = runFile('core', `import './missing.ts';\nconst typed: number = 1;`);
    expect(output).to.match(/^FAIL .*example\.test\.ts: 0 passed, 1 failed/);
    expect(output).to.match(/Cannot find module .*missing\.ts/);
    expect(output).not.to.include('SyntaxError');
  });

  it('resolves the names of the package to its sources', () => {
    const output = runFile(
      'core',
      `it('prints', () => console.log(import.meta.resolve('tabring/objects')));`,
    );
    expect(output).to.include('/src/services/objects/index.ts');
  });
});

/** The titles that a part keeps, if this file has a skipped test and three others. */
function titlesOf(file: string, part: Part): string[] {
  const root = new Mocha.Suite('');
  root.addTest(new Mocha.Test('skipped'));
  const inner = Mocha.Suite.create(root, 'inner');
  for (const title of ['first', 'agree that a', 'agree that b']) {
    inner.addTest(new Mocha.Test(title, () => {}));
  }
  keepPart(root, `test/${file}.test.ts`, part);
  return [...root.tests, ...inner.tests].map(({ title }) => title);
}

describe('slow files', () => {
  it('exist, and belong to both parts if they have a short case', () => {
    const files = [...testFiles('core', []), ...testFiles('page', [])];
    const divided = files.filter(file => !isSystemTest(file) && hasPart(file, 'system'));
    expect(divided).to.have.members([...SHORT_CASES.keys()]);
    expect([...files, ...testFiles('node', [])]).to.include.members([...WITHOUT_SHORT_CASE]);
  });

  it('give each test to exactly one part', () => {
    expect(titlesOf('api/copy-reads', 'short')).to.eql(['first']);
    expect(titlesOf('api/copy-reads', 'system')).to.eql([
      'skipped',
      'agree that a',
      'agree that b',
    ]);
    const model = 'services/collections/model/model';
    expect(titlesOf(model, 'short')).to.eql(['agree that a', 'agree that b']);
    expect(titlesOf(model, 'system')).to.eql(['skipped', 'first']);
    expect(titlesOf(model, 'all')).to.have.length(4);
  });

  it('fail if no test has the title of the short case', () => {
    expect(() => titlesOf('runtime/entry.page', 'short')).to.throw(/must select some tests/);
  });
});

describe('test files', () => {
  it('have the runner that their name or folder says', () => {
    expect(runnerOf('test/system/tabs/ring/ring.test.ts')).to.equal('node');
    expect(runnerOf('test/system/signaling/server.test.ts')).to.equal('node');
    expect(runnerOf('test/project/build/build.node.test.ts')).to.equal('node');
    expect(runnerOf('test/core/ring/ring.sim.test.ts')).to.equal('core');
    expect(runnerOf('test/elements/ring-view.page.test.ts')).to.equal('page');
  });

  it('that drive whole browsers are system tests', () => {
    const files = ['test/system/tabs/ring/ring.test.ts', 'test/api/store.test.ts'];
    expect(files.map(isSystemTest)).to.deep.equal([true, false]);
  });

  it('that simulate are system tests, except one for each module', () => {
    const simulations = [...testFiles('core', ['.sim.']), ...testFiles('node', ['.sim.'])];
    expect(simulations.filter(file => !isSystemTest(file))).to.have.members(SHORT_SIMULATIONS);
  });

  it('are found by any of several filters', () => {
    const files = testFiles('node', ['tabs/harness', 'runner/run.']);
    expect(files).to.deep.equal([
      'test/support/runner/run.node.test.ts',
      'test/system/tabs/harness.test.ts',
    ]);
  });
});
