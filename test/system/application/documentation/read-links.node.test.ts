import { join } from 'node:path';
import { it } from 'node:test';
import { build } from 'vite';
import { blocksOf } from '../../../project/documentation/pages.ts';
import { withLab } from '../../tabs/harness.ts';
import { createProject } from '../install-package.ts';

/* Goal: the code of docs/build/read-links.md works as printed, in an application that has installed the built package. */

const [publishing, linking, reading, element, react, withdrawing, hiding] = blocksOf(
  'docs/build/read-links.md',
);

const pageOf = (script: string): string =>
  `<!doctype html><body><script type="module" src="/${script}"></script>`;

const FILES = {
  'index.html': pageOf('member.js'),
  'member.js': `import { Tabring } from 'tabring';
    const ring = await Tabring.join({ network: 'club', secret: Tabring.newSecret(), signaling: '/signaling', vault: true });
    ${publishing}
    await games.insert({ id: 1, day: 'Sunday', rival: 'Rovers', fee: 5 });
    ${linking}
    window.hide = () => { ${hiding} return games.update(1, { rival: 'United' }); };
    window.withdraw = async () => { ${withdrawing} };
    window.relink = () => shown.link();
    window.link = link;`,
  'read.html': pageOf('read.js'),
  'read.js': reading!,
  'element.html': `<!doctype html>${element}`,
  'react.html': pageOf('react.jsx'),
  'react.jsx': `import { createRoot } from 'react-dom/client';
    ${react}
    createRoot(document.body.appendChild(document.createElement('div'))).render(<Games secret={location.hash.slice(1)} />);`,
};

it('the guide to read links publishes, reads and withdraws', async () => {
  const root = createProject(FILES);
  const input = Object.keys(FILES).flatMap(name =>
    name.endsWith('.html') ? join(root, name) : [],
  );
  await build({
    root,
    configFile: false,
    logLevel: 'error',
    build: { rolldownOptions: { input } },
  });

  const folder = join(root, 'dist');
  await withLab({ folder, signaling: ['--site', folder, '--grace-ms', '0'] }, async lab => {
    const browser = await lab.launch();
    const { page: member } = await browser.openTab(`http://127.0.0.1:${lab.signaling.port}/`);
    const link = String(await (await member.waitForFunction('window.link')).jsonValue());
    const open = async (name: string) =>
      (await browser.openTab(link.replace('read.html', name))).page;
    const [plain, withElement, withReact] = [
      await open('read.html'),
      await open('element.html'),
      await open('react.html'),
    ];
    await plain.getByText('Sunday: Rovers').waitFor();
    await withElement.getByText('This link can only read.').waitFor();

    await member.evaluate('hide()');
    await withReact.getByText('United').waitFor();
    await member.evaluate('withdraw()');
    await withReact.getByText('this link has been withdrawn').waitFor();

    // A replacement link that is pasted into the same tab changes only the fragment.
    const next = String(await member.evaluate('relink()'));
    await withElement.getByText('This link has been withdrawn.').waitFor();
    await plain.getByText('United').waitFor({ state: 'detached' });
    for (const page of [plain, withElement]) await page.evaluate(`location.hash = '${next}'`);
    await plain.getByText('Sunday: United').waitFor();
    await withElement.getByText('This link can only read.').waitFor();
  });
});
