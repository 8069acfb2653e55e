import assert from 'node:assert/strict';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { build } from 'vite';
import { DIST } from '../../../support/runner/package.ts';
import { Lab, NO_GRACE, withLab, type Tab } from '../../tabs/harness.ts';
import { BLOCKS, blocksOf, isModule, type Block } from '../../../project/documentation/pages.ts';
import { createProject } from '../install-package.ts';

/*
 * Goal: the code in the documentation works as printed. Method: its blocks become the files of an application that
 * has installed the built package, and run in Chromium. A line `console.log(…); // text` must print that text.
 * `example-page.js` provides the names that an example may leave undeclared.
 */

declare const runExample: (name: string) => Promise<void>;
declare const printed: [line: number, text: string][];

const PRINTS = /console\.log(\(.*; )\/\/ (.*)$/;

/** Code around the examples that contain some text, and what the page must show afterwards. */
const SETTINGS: readonly { with: string; before?: string; after?: string; shows?: string }[] = [
  { with: "role: 'guest'", before: "await Tabring.join({ network: 'my-app' });" },
  {
    with: 'mayFound: false',
    before: "await Tabring.join({ network: 'my-app', signaling: '/signaling' });",
  },
  { with: 'new SimulatedRing', shows: '24 peers' },
  { with: 'ring.persist()', shows: 'Keep my data' },
  {
    with: 'function LikeButton',
    after: `render(LikeButton, { article: 'a' });
      await space.get(Likes, 'a').add();
      await space.get(Likes, 'a').add();`,
    shows: '2 likes',
  },
  {
    with: 'function Agenda',
    after: `render(Agenda, { owner: 'ann' });
      const other = await Tabring.join({ network: 'my-tasks' });
      const row = { id: '1', title: 'Pay the rent', owner: 'ann', done: false, due: '' };
      await collection(other, 'tasks', options).insert(row);`,
    shows: 'Pay the rent',
  },
];

/** The page prints arrays as JSON; a comment may write them as JavaScript. */
const asJson = (text: string): string =>
  text.startsWith("['") ? text.replaceAll("', '", '","').replaceAll("'", '"') : text;

function toExample({ place, language, code }: Block, index: number) {
  const setting = SETTINGS.find(each => code.includes(each.with));
  const expected: [line: number, text: string][] = [];
  const lines = code.split('\n').map((text, line) =>
    text.replace(PRINTS, (_, call: string, output: string) => {
      expected.push([line, asJson(output)]);
      return `printAt.bind(null, ${line})${call}`;
    }),
  );
  const source = [setting?.before, ...lines, setting?.after]
    .join('\n')
    .replaceAll(/network: '([^']+)'/g, `network: '$1-${index}'`)
    .replaceAll(/signaling: '[^']+'/g, 'signaling: window.signalingUrl');
  return { place, name: `${index}.${language}`, source, expected, shows: setting?.shows };
}

const project = createProject();

/** An example mostly waits for its rings to be founded. So several run at once, each in a browser context of its own. */
const TAB_COUNT = 3;

describe('the example at', { concurrency: TAB_COUNT }, () => {
  const examples = BLOCKS.filter(isModule).map(toExample);
  let lab: Lab;
  const idleTabs: Tab[] = [];

  before(async () => {
    const root = join(project, 'modules');
    mkdirSync(join(root, 'examples'), { recursive: true });
    for (const { name, source } of examples) writeFileSync(join(root, 'examples', name), source);
    cpSync(new URL('example-page.js', import.meta.url), join(root, 'page.js'));
    writeFileSync(join(root, 'index.html'), '<script type="module" src="/page.js"></script>');
    await build({ root, configFile: false, logLevel: 'error', build: { minify: false } });
    lab = await Lab.start({
      folder: join(root, 'dist'),
      pages: { '/api/ice-servers': '[]' },
      ...NO_GRACE,
    });
    const browser = await lab.launch();
    while (idleTabs.length < TAB_COUNT) {
      const tab = await browser.openTab('/', await browser.newContext());
      await tab.waitFor(() => 'runExample' in window);
      await tab.evaluate(
        url => void Object.assign(window, { signalingUrl: url }),
        lab.signaling.url,
      );
      idleTabs.push(tab);
    }
  });
  after(() => lab.close());

  for (const { place, name, expected, shows } of examples) {
    it(`${place} runs, and prints what its comments say`, { timeout: 60_000 }, async t => {
      const tab = idleTabs.pop()!;
      t.after(() => idleTabs.push(tab));
      await tab.evaluate(file => runExample(file), name);
      await tab.waitFor(
        lines => lines.every(([at, text]) => printed.some(([i, is]) => i === at && is === text)),
        { arg: expected, what: `it prints ${JSON.stringify(expected)}`, state: () => printed },
      );
      if (shows !== undefined) await tab.page.getByText(shows).first().waitFor();
      assert.deepEqual(tab.errors.splice(0), []);
    });
  }
});

describe('the page without a build step', () => {
  it('draws its ring', () => {
    const [page = ''] = blocksOf('docs/reference/elements.md');
    return withLab({ folder: DIST, pages: { '/page.html': page } }, async lab => {
      const tab = await (await lab.launch()).openTab('/page.html');
      await tab.page.getByRole('option').waitFor();
    });
  });
});
