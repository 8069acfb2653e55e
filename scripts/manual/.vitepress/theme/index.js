import { withBase } from 'vitepress';
import theme from 'vitepress/theme-without-fonts';
import { h } from 'vue';
// oxlint-disable-next-line import/no-unassigned-import -- It must follow the theme's style sheets.
import './style.css';

/** The theme's own page for an unknown address has no main landmark. */
const notFound = () =>
  h('main', { class: 'vp-doc not-found' }, [
    h('h1', 'Page not found'),
    h('p', ['Use the search, or open ', h('a', { href: withBase('/') }, 'the list of pages'), '.']),
  ]);

export default { extends: theme, Layout: () => h(theme.Layout, null, { 'not-found': notFound }) };
