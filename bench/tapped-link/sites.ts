import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'vite';
import { ROOT } from '../../scripts/root.ts';

/** The sources of a page by their names. It has a form, a list, and the button `#new`. */
export type Sources = Readonly<Record<string, string>>;

const PACKAGES = ['valibot', 'yjs', 'y-indexeddb', 'y-websocket'];

/** The tutorial's finished list. Its two further lines tell when the outbox is empty. */
export function tutorialSources(): Sources {
  const text = readFileSync(join(ROOT, 'docs/start/tutorial.md'), 'utf8');
  const blocks = text.split(/^```\w*\n/m).filter((_, at) => at % 2 === 1);
  const lastWith = (part: string): string => {
    const block = blocks.findLast(one => one.includes(part));
    if (block === undefined) throw new Error(`no block of the tutorial has ${part}`);
    return block;
  };
  return {
    'index.html': lastWith('<!doctype'),
    'list.js': lastWith('function showList'),
    'main.js': `${lastWith('newSecret')}
      import { outbox } from 'tabring/collections';
      $('tab-ring').addEventListener('ringready', ({ ring }) => (window.flush = () => outbox(ring).flush()));`,
  };
}

/** The same list with Yjs, in the map that the server of `visits` watches. */
export const YJS_SOURCES: Sources = {
  'index.html': `<!doctype html>
    <button id="new">New list</button>
    <form><input /><button>Add</button></form>
    <ul></ul>
    <script type="module" src="/main.js"></script>`,
  'main.js': `import { IndexeddbPersistence } from 'y-indexeddb';
    import { WebsocketProvider } from 'y-websocket';
    import { Doc } from 'yjs';

    const doc = new Doc();
    const items = doc.getMap('expenses');
    const element = (tag, textContent) => Object.assign(document.createElement(tag), { textContent });
    function toElement(name) {
      const li = element('li', '');
      li.append(element('span', name), element('button', 'Buy'), element('button', 'Remove'));
      return li;
    }
    items.observe(() => document.querySelector('ul').replaceChildren(...[...items.keys()].sort().map(toElement)));
    document.forms[0].onsubmit = event => {
      event.preventDefault();
      const name = document.querySelector('input').value;
      items.set(name, { name });
    };
    new IndexeddbPersistence('list', doc).whenSynced.then(
      () => new WebsocketProvider('wss://' + location.host, 'list', doc),
    );`,
};

/** Builds the page as an application that has installed the built package. Resolves to the folder of its files. */
export async function buildSite(root: string, sources: Sources): Promise<string> {
  if (!existsSync(join(ROOT, 'dist/index.js'))) throw new Error('run `npm run build` first');
  const modules = join(root, 'node_modules');
  mkdirSync(modules, { recursive: true });
  symlinkSync(ROOT, join(modules, 'tabring'));
  for (const name of PACKAGES) symlinkSync(join(ROOT, 'node_modules', name), join(modules, name));
  for (const [name, text] of Object.entries(sources)) writeFileSync(join(root, name), text);
  await build({ root, configFile: false, logLevel: 'error' });
  return join(root, 'dist');
}
