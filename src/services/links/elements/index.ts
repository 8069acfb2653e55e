export { linksTexts } from '../../../elements/texts/links.ts';
export type { ReactLinksElements } from './react.ts';
export { RingLinks } from './ring-links.ts';
