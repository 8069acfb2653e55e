import type { Plugin } from 'vite';
import { GROUPS, PAGES, type DemoPage } from './pages.ts';

const MARK = `<circle cx="16" cy="17" r="11" fill="none" stroke="#159a90" stroke-width="3"/><circle cx="6.5" cy="22.5" r="3.5" fill="#159a90"/><circle cx="25.5" cy="22.5" r="3.5" fill="#159a90"/><circle cx="16" cy="6" r="5" fill="#e8622c"/>`;
const ICON = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32">${MARK}</svg>`;

const HEAD = `<meta name="viewport" content="width=device-width, initial-scale=1" />
    <meta name="color-scheme" content="light dark" />
    <link rel="icon" href="data:image/svg+xml,${encodeURIComponent(ICON)}" />
    <script type="module" src="/demo/frame/navigation.ts"></script>
    <script type="module" src="/demo/frame/double-click.ts"></script>`;

const LIVE_CONTROLS = `<span id="own-name"></span>
  <ring-status></ring-status>
  <div class="actions">
    <a class="button open-tab" target="_blank" rel="noopener">Open another tab</a>
    <button id="invite" class="button quiet" type="button" aria-haspopup="dialog">Invite another device</button>
  </div>`;

/** A classic script, because browsers load no modules from `file://`. */
const NOTICES = `<noscript>This demo needs JavaScript.</noscript>
    <script>
      if (location.protocol === 'file:') {
        document.body.textContent =
          'This page was opened from disk (file://), where browsers load no modules, so it cannot work. ' +
          'Run "npm start" in a clone of the repository, or serve the built pages with a web server.';
      }
    </script>`;

const pagesOf = (group: string): DemoPage[] => PAGES.filter(page => page.group === group);

function header(page: DemoPage): string {
  const root = page.path.replace(/[^/]+/g, '..') || './';
  const link = ({ path, name }: DemoPage): string =>
    `<a href="${root}${path}"${path === page.path ? ' aria-current="page"' : ''}>${name}</a>`;
  const links = GROUPS.map(
    group => `<div role="group" aria-label="${group}">${pagesOf(group).map(link).join('')}</div>`,
  );
  // Only `npm start` is known to serve the manual.
  const manual = process.env['VITE_MANUAL'];
  if (manual) links.push(`<div><a href="${manual}">Manual</a></div>`);
  const lead = page.firstAction && `<p class="lead">${page.summary} <b>${page.firstAction}</b></p>`;
  return `<header>
  <h1><svg viewBox="0 0 32 32" aria-hidden="true">${MARK}</svg>tabring</h1>
  ${page.isLive ? LIVE_CONTROLS : ''}
  <nav aria-label="Demos">${links.join('')}</nav>
  ${lead ?? ''}
</header>`;
}

/** Every page in one sentence, for the home page. */
function directory(): string {
  const item = ({ path, name, summary }: DemoPage): string =>
    `<li><a href="./${path}">${name}</a> ${summary}</li>`;
  return GROUPS.map(
    group => `<div><h3>${group}</h3><ul>${pagesOf(group).map(item).join('')}</ul></div>`,
  ).join('');
}

/** Fills in the markup that all demo pages share, at the comments `frame:head`, `frame:header`, `frame:directory` and `frame:notices`. */
export const DEMO_FRAME: Plugin = {
  name: 'tabring:demo-frame',
  transformIndexHtml: {
    order: 'pre',
    handler(html, { path }) {
      if (!html.includes('<!-- frame:header -->')) return undefined;
      const page = PAGES.find(each => path === `/${each.path}index.html`);
      if (page === undefined) throw new Error(`${path} must be listed in demo/frame/pages.ts`);
      return html
        .replace('<!-- frame:head -->', HEAD)
        .replace('<!-- frame:header -->', header(page))
        .replace('<!-- frame:directory -->', directory)
        .replace('<!-- frame:notices -->', NOTICES);
    },
  },
};
