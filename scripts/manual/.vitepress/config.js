import { readdirSync, readFileSync } from 'node:fs';
import { AUDIENCES, FOR_LAYERS } from '../audiences.js';

const PAGES = new URL('../pages/', import.meta.url);
const read = page => readFileSync(new URL(page, PAGES), 'utf8');
const pagesIn = folder =>
  readdirSync(new URL(folder, PAGES))
    .filter(name => name.endsWith('.md') && name !== 'index.md')
    .map(name => ({
      text: /^# (.+?)( \{#.*)?$/m.exec(read(folder + name))?.[1] ?? name,
      link: `/${folder}${name}`,
    }));

/** The sections and tables of the index. A page that the index lacks is listed under "More". */
function sidebar() {
  const groups = read('index.md')
    .split(/^## /m)
    .map(section => ({
      text: section.split('\n')[0],
      items: Array.from(section.matchAll(/^\| \[(.+?)\]\((.+?)\)/gm), ([, text, page]) => ({
        text,
        link: page,
      })),
    }));
  groups
    .find(({ text }) => text === 'Start')
    ?.items.unshift({ text: 'Overview', link: '/overview.md' });
  const listed = new Set(groups.flatMap(({ items }) => items.map(({ link }) => link)));
  const reference = AUDIENCES.map(({ title, entries }) => ({
    text: `API: ${title.toLowerCase()}`,
    items: entries.map(name => ({ text: name, link: `/api/${name.replaceAll('/', '.')}.md` })),
  }));
  return [
    ...groups,
    { text: 'More', items: pagesIn('').filter(({ link }) => !listed.has(link)) },
    ...reference,
    { text: 'API: for layers', items: [{ text: 'tabring', link: `/api/${FOR_LAYERS.page}.md` }] },
  ].filter(({ items }) => items.length > 0);
}

/** As GitHub names headings, so that one link works there and here. */
const slugify = heading =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\s-]/gu, '')
    .trim()
    .replaceAll(/\s/g, '-');

/** Keeps Vue from reading `{{ … }}` in the text of a page. */
function withoutInterpolation(markdown) {
  for (const name of ['text', 'code_inline']) {
    const rule = markdown.renderer.rules[name];
    markdown.renderer.rules[name] = (...args) => rule(...args).replaceAll('{{', '{<!---->{');
  }
}

/** The search finds the reference's exports and members by their names. */
function renderForSearch(source, environment, markdown) {
  const isReference = environment.relativePath.startsWith('api/');
  const text = isReference
    ? source.replaceAll(/^(?!#{1,5} .*\{#|# ).*\n/gm, '').replaceAll('\n', '\n\nAPI reference\n\n')
    : source;
  return markdown.render(text, environment);
}

export default {
  title: 'tabring',
  description: 'Strongly consistent data among browser tabs.',
  base: '/manual/',
  srcDir: 'pages',
  metaChunk: true,
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: {
    html: false,
    anchor: { slugify },
    theme: { light: 'github-light-high-contrast', dark: 'github-dark-high-contrast' },
    config: withoutInterpolation,
  },
  themeConfig: {
    nav: [
      { text: 'Tutorial', link: '/start/tutorial' },
      { text: 'API reference', link: '/api/' },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: { provider: 'local', options: { _render: renderForSearch } },
  },
  vite: { build: { chunkSizeWarningLimit: 4096, reportCompressedSize: false } },
};
