import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, posix } from 'node:path';
import { before, describe, it } from 'node:test';
import { expect } from 'chai';
import { build as esbuild } from 'esbuild';
import { ENTRIES } from '../../../scripts/build/entries.ts';
import { npmCommand } from '../../../scripts/npm.ts';
import { ROOT } from '../../support/runner/files.ts';
import { Page } from '../../system/signaling/clients.ts';
import { withBrowser } from '../../system/tabs/harness.ts';
import { read } from '../documentation/pages.ts';
import { COLLECTIONS, REACT, RELEASED, TYPED, VUE } from './consumers.ts';
import { overBudget, type EntryName, type Size } from '../../../scripts/build/sizes.ts';
import { buildPackage, DIST } from '../../support/runner/package.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { long } from '../../support/scale.ts';

const BUILD_MS = 5 * 60_000;

/** The files that are served as they are. */
const READY_FILES = [
  'elements.js',
  'streams.js',
  'files.js',
  'worker.js',
  'site.html',
  'site-worker.js',
].map(name => `dist/tabring-${name}`);

const MANIFEST = (JSON.parse(read('package.json')) as { customElements: string }).customElements;

function run(args: readonly string[], cwd: string, env: NodeJS.ProcessEnv = {}) {
  const options = { cwd, env: { ...process.env, ...env }, timeout: BUILD_MS } as const;
  return spawnSync(process.execPath, [...args], { ...options, encoding: 'utf8' });
}

function binaryOf(name: string, path: string): string {
  return join(dirname(createRequire(import.meta.url).resolve(`${name}/package.json`)), path);
}

describe('the build', () => {
  const folder = temporaryFolder();
  before(buildPackage);

  /** An application that has installed the package, and the types of one version of React, or else Vue. */
  function makeConsumer(name: string, react: string | null): string {
    const consumer = join(folder, name);
    const modules = join(consumer, 'node_modules');
    mkdirSync(join(modules, '@types'), { recursive: true });
    const absent = new Set(['@types', 'react', ...(react === null ? [] : ['vue'])]);
    const installed = readdirSync(join(ROOT, 'node_modules'));
    for (const each of installed.filter(each => !absent.has(each))) {
      symlinkSync(join(ROOT, 'node_modules', each), join(modules, each));
    }
    const types = ['trusted-types', ...(react === null ? [] : [react])];
    for (const each of types) {
      const target = join(modules, '@types', each === react ? 'react' : each);
      symlinkSync(join(ROOT, 'node_modules/@types', each), target);
    }
    // Not linked: TypeScript would look for React beside the original.
    cpSync(join(DIST, 'types'), join(modules, 'tabring/dist/types'), { recursive: true });
    cpSync(join(ROOT, 'package.json'), join(modules, 'tabring/package.json'));
    writeFileSync(join(consumer, 'package.json'), '{ "type": "module" }');
    writeFileSync(join(consumer, 'released.ts'), RELEASED);
    writeFileSync(join(consumer, 'typed.ts'), TYPED);
    writeFileSync(join(consumer, 'collections.ts'), COLLECTIONS);
    writeFileSync(join(consumer, 'react.tsx'), REACT);
    writeFileSync(join(consumer, 'vue.ts'), VUE);
    return consumer;
  }

  it('runs when an application installs the package from git, but not for `npm install` in a clone', () => {
    const clone = join(folder, 'clone');
    cpSync(join(ROOT, 'scripts/build/prepare.mjs'), join(clone, 'scripts/build/prepare.mjs'));
    symlinkSync(join(ROOT, 'node_modules'), join(clone, 'node_modules'), 'dir');
    // The other tests check what the real script builds.
    writeFileSync(join(clone, 'scripts/build/build.ts'), 'console.log(...process.argv.slice(2));');
    const prepare = (calledIn: string) =>
      run(['scripts/build/prepare.mjs'], clone, { INIT_CWD: calledIn });
    expect(prepare(clone)).to.include({ status: 0, stdout: '' });
    expect(prepare(folder)).to.include({ status: 0, stdout: '--package-only\n' });
  });

  it('writes the sizes of its entry points, within their budgets', () => {
    const text = readFileSync(join(DIST, 'sizes.json'), 'utf8');
    const sizes = JSON.parse(text) as Record<EntryName, Size>;
    expect(overBudget(sizes)).to.deep.equal([]);
    expect(sizes.elements.brotli).to.be.above(sizes.library.brotli);
  });

  it('leaves nothing but the declared dependencies to the application', () => {
    const manifest = JSON.parse(read('package.json')) as Record<string, object>;
    const { dependencies, peerDependencies } = manifest;
    const files = readdirSync(DIST, { recursive: true, encoding: 'utf8' });
    const code = files.filter(name => /^(?!tabring-)([\w-]+|chunks.*)\.js$/.test(name));
    expect(code).to.have.length.above(3);
    const imports = code.flatMap(name =>
      [
        ...readFileSync(join(DIST, name), 'utf8').matchAll(/^import\b.*["']([^."'][^"']*)["'];$/gm),
      ].map(([, from]) => from ?? ''),
    );
    const packages = imports.filter(name => !name.startsWith('node:'));
    const names = new Set(packages.map(name => name.split('/', name[0] === '@' ? 2 : 1).join('/')));
    expect(Object.keys({ ...dependencies, ...peerDependencies })).to.include.members([...names]);
  });

  /** The files and the packages that a page loads with these entries, before its first line runs. */
  function importsOf(...entries: string[]): { files: string[]; packages: string[] } {
    const files = new Set(entries);
    const names = new Set<string>();
    for (const file of files) {
      const code = readFileSync(join(DIST, file), 'utf8');
      for (const [, from = ''] of code.matchAll(/^(?:import|export)\b.*["']([^"']+)["'];$/gm)) {
        if (from.startsWith('.')) files.add(posix.join(posix.dirname(file), from));
        else names.add(from);
      }
    }
    return { files: [...files], packages: [...names] };
  }

  const packagesOf = (entry: string): string[] => importsOf(entry).packages;

  it('lets a page start with ten files for the ring and its collections, and without the peer', () => {
    const { files } = importsOf('index.js', 'collections.js');
    expect(files).to.have.length.within(3, 10);
    expect(files.join(' ')).not.to.match(/chunks\/(peer|ring-backend|offline)-/);
  });

  it("lets a page open its vault's socket before the code of the peer has arrived", () => {
    const names = readdirSync(join(DIST, 'chunks')).filter(name => name.startsWith('page-vault-'));
    const { files } = importsOf(...names.map(name => `chunks/${name}`));
    expect(files.join(' '))
      .to.match(/chunks\/vault-client-/)
      .and.not.to.match(/chunks\/peer-/);
  });

  it("lets a new device show the rows of a vault's log without the peer and the ring's backend", () => {
    const isFirst = (name: string): boolean => /^(page-reader|engine|closed-network)-/.test(name);
    const names = readdirSync(join(DIST, 'chunks')).filter(isFirst);
    expect(names).to.have.length.of.at.least(3);
    const { files } = importsOf(
      'index.js',
      'collections.js',
      ...names.map(name => `chunks/${name}`),
    );
    expect(files.join(' ')).not.to.match(/chunks\/(peer|ring-backend|vault-client|upkeep)-/);
  });

  it('loads no code of a ring for a client or the service worker', () => {
    expect(importsOf('index.js').files.join(' ')).to.match(/chunks\/ring-/);
    expect(importsOf('client.js', 'collections.js').files.join(' ')).not.to.match(/chunks\/ring-/);
    expect(importsOf('files-worker.js').files.join(' ')).not.to.match(/chunks\/(ring|base)-/);
  });

  it('loads no code of a ring for the reader of a view', () => {
    const { files } = importsOf('views.js', 'views-elements.js', 'collections.js');
    expect(files.join(' ')).not.to.match(/chunks\/(ring|peer)-/);
  });

  it("loads no code of a ring or of collections for a person's list of groups", () => {
    const { files } = importsOf('links.js', 'links-elements.js');
    expect(files.join(' ')).not.to.match(/chunks\/(ring|peer|collections|offline|qr-code)-/);
  });

  it('defines only the elements of the entries that a page imports', async () => {
    const tagsOf = async (...entries: string[]): Promise<string[]> => {
      const root = join(folder, 'page-of-elements');
      mkdirSync(root, { recursive: true });
      cpSync(join(ROOT, 'package.json'), join(root, 'package.json')); // It says which files have effects.
      cpSync(join(DIST, 'chunks'), join(root, 'dist/chunks'), { recursive: true });
      for (const name of entries) cpSync(join(DIST, name), join(root, 'dist', name));
      const contents = entries.map(name => `import './dist/${name}';`).join('');
      const { outputFiles } = await esbuild({
        stdin: { contents, resolveDir: root },
        ...{ packages: 'external', bundle: true, format: 'esm', write: false },
      });
      const definitions = outputFiles[0]!.text.matchAll(/customElement\w*\("([\w-]+)"\)/g);
      return Array.from(definitions, ([, tag]) => tag!);
    };
    const few = await tagsOf('elements-status.js', 'collections-outbox.js');
    expect(few).to.have.members(['tab-ring', 'ring-status', 'ring-outbox']);
    expect(await tagsOf('collections-elements.js')).to.include.members([...few, 'ring-view']);
  });

  it('gives esbuild no cause for a warning', async () => {
    const { warnings } = await esbuild({
      entryPoints: Object.keys(ENTRIES).map(name => join(DIST, `${name}.js`)),
      packages: 'external',
      outdir: folder,
      ...{ bundle: true, splitting: true, format: 'esm', write: false, logLevel: 'silent' },
    });
    expect(warnings.map(({ text }) => text)).to.deep.equal([]);
  });

  it('needs no new entry in the import map of a page that loads collections', () => {
    expect(packagesOf('collections.js')).to.deep.equal(['valibot']);
    const backend = readdirSync(join(DIST, 'chunks')).find(name =>
      name.startsWith('ring-backend-'),
    );
    expect(packagesOf(`chunks/${backend}`)).to.deep.equal(['valibot']);
  });

  it('loads the library for cron expressions only on demand', () => {
    expect(packagesOf('queues.js')).to.include('valibot').and.not.to.include('croner');
  });

  describe('the package', () => {
    let files: string[];
    let packedBytes: number;
    let typeBytes: number[];

    before(() => {
      const args = ['pack', '--dry-run', '--json', '--ignore-scripts'];
      const { status, stdout, stderr } = spawnSync(...npmCommand(args), {
        cwd: ROOT,
        encoding: 'utf8',
      });
      expect(status, stderr).to.equal(0);
      const [packed] = JSON.parse(stdout) as [
        { size: number; files: { path: string; size: number }[] },
      ];
      packedBytes = packed.size;
      typeBytes = packed.files.filter(({ path }) => path.endsWith('.d.ts')).map(({ size }) => size);
      files = packed.files.map(({ path }) => path);
    });

    /** The entry points and commands, and all files that they import. */
    function reachable(): string[] {
      const { exports, bin } = JSON.parse(read('package.json')) as {
        exports: Record<string, string | Record<string, string>>;
        bin: Record<string, string>;
      };
      const entries = Object.values(exports).flatMap(entry =>
        typeof entry === 'string' ? [] : Object.values(entry),
      );
      const found = new Set(entries.map(entry => posix.normalize(entry)));
      for (const file of found) {
        for (const [, path] of read(file).matchAll(
          /(?:from |import ?\(?)['"](\.\.?\/[^'"]+)\.js['"]/g,
        )) {
          found.add(
            posix.join(posix.dirname(file), path + (file.endsWith('.d.ts') ? '.d.ts' : '.js')),
          );
        }
      }
      return [...found, ...Object.values(bin)];
    }

    it('has the entry points, the commands, the manual and the pictures of the README', () => {
      const pictures = [...read('README.md').matchAll(/!\[[^\]]*\]\((?!https?:)([^)]+)\)/g)];
      expect(files).to.include.members([
        ...reachable(),
        ...pictures.map(([, path]) => path),
        ...readdirSync(join(DIST, 'browser'), { recursive: true, encoding: 'utf8' })
          .filter(name => name.includes('.'))
          .map(name => `dist/browser/${name}`),
        'dist/chunks.licenses.md',
        ...READY_FILES,
        MANIFEST,
        ...['dist/tabring-elements.licenses.md', 'dist/tabring-streams.licenses.md'],
        ...['README.md', 'LICENSE', 'CHANGELOG.md', 'docs/build/values.md', 'signaling/README.md'],
      ]);
    });

    it('is below 6.5 MB, and has no declaration file above 100 kB', () => {
      expect(packedBytes).to.be.below(6_500_000);
      expect(Math.max(...typeBytes)).to.be.within(1, 100_000);
    });

    it('has nothing else: no sources, tests, demo, source maps or unused declarations', () => {
      const used = new Set([...reachable(), ...READY_FILES, MANIFEST]);
      // npm runs `prepare` when an application installs the unpacked folder.
      const allowed =
        /\.(md|png)$|^dist\/browser\/|^(LICENSE|package\.json|scripts\/build\/prepare\.mjs)$/;
      expect(files.filter(file => !used.has(file) && !allowed.test(file))).to.deep.equal([]);
    });
  });

  for (const [resolution, react] of [
    ['bundler', 'react'],
    ['nodenext', 'react-18'],
    ['bundler', null],
  ] as const) {
    // task-board.node.test.ts compiles an application with a bundler's resolution and the latest React.
    const test = react === 'react' ? long(it) : it;
    test(`has types for a consumer with ${resolution} and ${react ?? 'Vue, without React'}`, () => {
      const consumer = makeConsumer(`${resolution}-${react}`, react);
      const module = resolution === 'bundler' ? 'esnext' : resolution;
      const files = [
        'released.ts',
        'typed.ts',
        'collections.ts',
        react === null ? 'vue.ts' : 'react.tsx',
      ];
      const { status, stdout } = run(
        [
          binaryOf('typescript', 'bin/tsc'),
          ...['--noEmit', '--strict', '--target', 'es2022', '--lib', 'es2023,dom,dom.iterable'],
          ...['--module', module, '--moduleResolution', resolution, '--types', ''],
          ...['--jsx', 'react-jsx', ...files],
        ],
        consumer,
      );
      expect(stdout).to.equal('');
      expect(status).to.equal(0);
    });
  }

  it('has the signaling server as a command that needs nothing but Node', async () => {
    const command = join(folder, 'tabring-signaling.mjs');
    cpSync(join(DIST, 'tabring-signaling.js'), command);
    const child = spawn(process.execPath, [command, '--port', '0'], { cwd: folder });
    try {
      const [line] = (await once(child.stdout, 'data')) as [Buffer];
      const url = /http:\S+/.exec(line.toString())?.[0] ?? '';
      const server = { url, port: Number(new URL(url).port), close: () => Promise.resolve() };
      const page = await Page.open(server, 'newcomer');
      expect(await page.introduce()).to.include({ protocol: 1, type: 'wait' });
      page.socket.close();
    } finally {
      child.kill();
    }
  });

  it('has a demo that needs no address of its own', () =>
    withBrowser({ folder: ROOT }, async browser => {
      const tab = await browser.openTab('/dist/demo/');
      await tab.waitFor(() => customElements.get('tab-ring') !== undefined);
      await tab.waitFor(() => [...document.styleSheets].some(sheet => sheet.cssRules.length > 0));
    }));
});
