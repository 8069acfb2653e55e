import theme from 'vitepress/theme-without-fonts';
// oxlint-disable-next-line import/no-unassigned-import -- It must follow the theme's style sheets.
import './style.css';

export default { extends: theme };
