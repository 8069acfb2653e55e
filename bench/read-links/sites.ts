import type { Sources } from '../tapped-link/sites.ts';

/** A list of expenses. Without a fragment the page is a member's, and with one a reader's, which loads no ring. */
export const SOURCES: Sources = {
  'index.html': `<!doctype html><ul></ul><script type="module" src="/main.js"></script>`,
  'main.js': `import { collection } from 'tabring/collections';
    import { openView } from 'tabring/views';

    const element = (tag, textContent) => Object.assign(document.createElement(tag), { textContent });
    function toElement({ title }) {
      const li = element('li', '');
      li.append(element('span', title));
      return li;
    }
    async function read(secret) {
      const view = await openView({ signaling: '/signaling', secret });
      collection(view, 'expenses').where({}).orderBy('title').observe(
        rows => document.querySelector('ul').replaceChildren(...rows.map(toElement)),
        { size: 1000 },
      );
    }
    if (location.hash) read(location.hash.slice(1));
    else window.member = import('./member.js').then(({ open }) => open());`,
  'member.js': `import { Tabring } from 'tabring';
    import { collection } from 'tabring/collections';
    import { publish } from 'tabring/views';

    export async function open() {
      const ring = await Tabring.join({ network: 'list', secret: Tabring.newSecret(), signaling: '/signaling', vault: true });
      const expenses = collection(ring, 'expenses');
      const shown = publish(ring, 'list', async tx => ({ expenses: await expenses.in(tx).where({}).all() }));
      return { ring, expenses, shown };
    }`,
};
