// oxlint-disable-next-line import/no-unassigned-import -- A style sheet exports nothing.
import './style.css';

export { default } from 'vitepress/theme-without-fonts';
