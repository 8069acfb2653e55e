import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, it } from 'node:test';
import { RELEASE } from '../../../src/core/kernel/release.ts';
import { ROOT } from '../../support/runner/files.ts';
import { BLOCKS, blocksOf, filesIn, isModule, MANUAL, PAGES, read } from './pages.ts';

/** Blocks that hold nothing to run: output, diagrams, grammars and data. */
const LISTINGS = new Set(['', 'text', 'mermaid', 'sql', 'csv', 'json']);

/** Files for other programs, which are the only blocks that may be excused from tests. */
const CONFIGURATIONS = new Set(['ini', 'nginx']);

/** The pages for users that may name an earlier release. */
const ABOUT_RELEASES = new Set(['docs/operate/upgrading.md', 'docs/reference/compatibility.md']);

const SOURCE_FOLDERS = ['src', 'member', 'signaling', 'demo', 'scripts', 'bench'];

/** Where messages are defined. */
const LAYERS = [
  'core/ring',
  'core/routing',
  'core/replication',
  'core/replication/views',
  'core/replication/content',
  'core/replication/observation',
  'core/replication/lineage',
  'core/messaging',
  'core/transaction',
  'runtime',
];

/** As GitHub names headings in links. */
function anchors(page: string): string[] {
  return [...page.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}\s-]/gu, '')
      .trim()
      .replaceAll(/\s/g, '-'),
  );
}

/** Whether a file of the repository exists, and has the heading that follows a `#`. */
function exists(target: string): boolean {
  const [file = '', anchor] = target.split('#');
  if (!existsSync(join(ROOT, file))) return false;
  return anchor === undefined || anchors(read(file)).includes(anchor);
}

/** Types of messages as the tables name them; `.b` is short for that with the beginning of the one before. */
function namedTypes(page: string): Set<string> {
  const types = new Set<string>();
  for (const [, cell = ''] of page.matchAll(/^\| (`[^|]+) \|/gm)) {
    let beginning = '';
    for (const [, name = ''] of cell.matchAll(/`([^`]+)`/g)) {
      if (!name.startsWith('.')) beginning = name.split('.')[0] ?? '';
      types.add(name.startsWith('.') ? beginning + name : name);
    }
  }
  return types;
}

describe('the documentation', () => {
  it('has links that lead somewhere', () => {
    const broken = [...PAGES, 'examples/README.md'].flatMap(page =>
      Array.from(read(page).matchAll(/\]\((?!https?:)([^)]+)\)/g), ([, target = '']) => target)
        .filter(
          target => !exists(target.startsWith('#') ? page + target : join(dirname(page), target)),
        )
        .map(target => `${page}: ${target}`),
    );
    assert.ok(broken.length === 0, broken.join('\n'));
  });

  it('has the pages and sections that error messages and comments name', () => {
    const mentions = SOURCE_FOLDERS.flatMap(folder => filesIn(folder, { recursive: true }))
      .filter(file => /\.[jt]sx?$/.test(file) && !file.includes('node_modules'))
      .flatMap(file =>
        Array.from(read(file).matchAll(/\bdocs\/[\w/-]+\.md(#[\w-]+)?/g), ([target]) => ({
          file,
          target,
        })),
      );
    assert.ok(mentions.some(({ target }) => target.includes('#')));
    assert.deepEqual(
      mentions.filter(({ target }) => !exists(target)),
      [],
    );
  });

  it('and the library name the same release', () => {
    const { version } = JSON.parse(read('package.json')) as { version: string };
    assert.equal(RELEASE, version);
  });

  it('lists every page in its index', () => {
    const index = read('docs/README.md');
    const names = MANUAL.map(page => page.slice('docs/'.length));
    const missing = names.filter(name => name !== 'README.md' && !index.includes(`](${name})`));
    assert.deepEqual(missing, []);
  });

  it('explains starting and building without the terms of the protocols', () => {
    const uses = MANUAL.filter(page => /^docs\/(start|build)\//.test(page)).flatMap(page =>
      Array.from(
        read(page).matchAll(/\b(cell|slot|senior|lineage)s?\b/gi),
        ([word]) => `${page}: ${word}`,
      ),
    );
    assert.deepEqual(uses, []);
  });

  it('names the package file of this release', () => {
    for (const page of PAGES) {
      for (const [name] of read(page).matchAll(/tabring-[\d.]+\.tgz/g)) {
        assert.equal(name, `tabring-${RELEASE}.tgz`, page);
      }
    }
  });

  it('names releases to users only on the pages for upgrading and compatibility', () => {
    const forUsers = ['README.md', 'signaling/README.md', ...MANUAL].filter(
      page => !page.startsWith('docs/internals/') && !ABOUT_RELEASES.has(page),
    );
    const mentions = forUsers.flatMap(page =>
      Array.from(
        read(page).matchAll(/(?<![\d.]|tabring-)0\.\d+\.\d+(?!\.?\d)/g),
        ([release]) => `${page}: ${release}`,
      ),
    );
    assert.deepEqual(mentions, []);
  });

  // Only the expenses example installs the plugin. Its test opens the page offline with these settings.
  it('configures vite-plugin-pwa only with settings of the expenses example', () => {
    const [shown = ''] = blocksOf('docs/build/offline-page.md');
    assert.match(shown, /VitePWA\(/);

    // The example's manifest has further fields, so a line is compared without its closing brace.
    const example = read('examples/expenses/vite.config.js');
    const lines = shown.split('\n').map(line => line.trim().replace(/ },$/, ''));
    assert.deepEqual(
      lines.filter(line => !example.includes(line)),
      [],
    );
  });

  it('has no code block that no test covers', () => {
    const untested = BLOCKS.filter(block => {
      const { page, language, testedBy, isExcused } = block;
      if (testedBy !== undefined) return !read(testedBy).includes(page);
      if (isExcused) return !CONFIGURATIONS.has(language);
      // `commands.node.test.ts` checks the shell commands.
      return !isModule(block) && language !== 'sh' && !LISTINGS.has(language);
    });
    const advice = 'test the block, and write <!-- tested by FILE --> above it';
    assert.deepEqual(
      untested.map(block => block.place),
      [],
      advice,
    );
  });

  it('has headline figures that agree with the measurements', () => {
    const [, summary = ''] = read('BENCHMARKS.md').split(/^## /m);
    const rows = [...summary.matchAll(/^\|[^|]+\| (\d[^|]*?) +\|.*\[(.+)\]\((.*)#/gm)];
    assert.ok(rows.length > 0);
    for (const [, figure = '', title = '', page] of rows) {
      const sections = read(page || 'BENCHMARKS.md').split(/^#+ /m);
      const section = sections.find(text => text.startsWith(title));
      const isThere = [' ', ', '].some(end => section?.includes(`| ${figure}${end}`));
      assert.ok(isThere, `${figure} is not in "${title}"`);
    }
    for (const [, figure = ''] of read('README.md').matchAll(/\*\*(\d[\d.]*) (?!kB)/g)) {
      const isQuoted = rows.some(([, quoted = '']) => parseFloat(quoted) === Number(figure));
      assert.ok(isQuoted, `the README's ${figure} is not in the summary of BENCHMARKS.md`);
    }
  });

  it('has a README that is read in one go', () => {
    assert.ok(read('README.md').split('\n').length <= 200);
  });

  it('names files that are there, in the order in which a value passes them', () => {
    const walk = [...read('docs/internals/architecture.md').matchAll(/^\d+\. `([^`]+)`/gm)];
    assert.ok(walk.length > 0 && walk.length <= 12);
    for (const [, file = ''] of walk) assert.ok(existsSync(join(ROOT, file)), file);
  });

  it('has every message of the protocol', () => {
    // In the folders of the runtime is what tabs of one browser say to each other, and to servers.
    const sources = LAYERS.flatMap(layer =>
      filesIn(`src/${layer}`, { recursive: layer !== 'runtime' }),
    ).filter(file => file.endsWith('.ts'));
    const types = sources.flatMap(file =>
      [...read(file).matchAll(/type: v\.literal\('(\w+(?:\.\w+)?)'\)/g)].map(
        ([, type = '']) => type,
      ),
    );
    // What has no dot, but for the first words on a link, is a part of a message.
    const expected = new Set(types.filter(type => /\.|^(hello|proof)$/.test(type)));
    const named = namedTypes(read('docs/internals/protocol.md'));
    assert.deepEqual(
      [...named].filter(type => !expected.has(type)),
      [],
      'there is no such message',
    );
    assert.deepEqual(
      [...expected].filter(type => !named.has(type)),
      [],
      'it is missing',
    );
  });
});
