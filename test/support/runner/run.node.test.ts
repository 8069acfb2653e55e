import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { expect } from 'chai';
import { isSystemTest, ROOT, runnerOf, testFiles } from './files.ts';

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
    const { status, lastLine } = runTests(['documentation.test'], {
      CHROME_PATH: '/nowhere/chromium',
    });
    expect(lastLine).to.equal('0 passed, 1 failed');
    expect(status).to.equal(1);
  });
});

/** Runs a test file with this text in the core runner, and returns the output. */
function runCoreFile(text: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-core-'));
  try {
    const file = join(folder, 'example.test.ts');
    writeFileSync(file, text);
    const runner = [
      '--import',
      './test/support/runner/strip-types.mjs',
      'test/support/runner/core.ts',
    ];
    const args = [...runner, join(folder, 'summary.json'), file];
    return spawnSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8', timeout: 60_000 })
      .stdout;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

describe('the core runner', () => {
  it('shows why a test file cannot be imported', () => {
    const output = runCoreFile(`import './missing.ts';\nconst typed: number = 1;`);
    expect(output).to.match(/^FAIL .*example\.test\.ts: 0 passed, 1 failed/);
    expect(output).to.match(/Cannot find module .*missing\.ts/);
    expect(output).not.to.include('SyntaxError');
  });

  it('resolves the names of the package to its sources', () => {
    const output = runCoreFile(
      `it('prints', () => console.log(import.meta.resolve('tabring/objects')));`,
    );
    expect(output).to.include('/src/services/objects/index.ts');
  });
});

describe('test files', () => {
  it('have the runner that their name or folder says', () => {
    expect(runnerOf('test/system/tabs/ring.test.ts')).to.equal('node');
    expect(runnerOf('test/system/signaling/server.test.ts')).to.equal('node');
    expect(runnerOf('test/project/build/build.node.test.ts')).to.equal('node');
    expect(runnerOf('test/core/ring/ring.sim.test.ts')).to.equal('core');
    expect(runnerOf('test/elements/ring-view.page.test.ts')).to.equal('page');
  });

  it('that drive whole browsers are system tests', () => {
    const files = ['test/system/tabs/ring.test.ts', 'test/api/store.test.ts'];
    expect(files.map(isSystemTest)).to.deep.equal([true, false]);
  });

  it('are found by any of several filters', () => {
    const files = testFiles('node', ['tabs/harness', 'runner/run.']);
    expect(files).to.deep.equal([
      'test/support/runner/run.node.test.ts',
      'test/system/tabs/harness.test.ts',
    ]);
  });
});
