// Defines `<ring-site>`.
export { RingSite } from './ring-site.ts';
export type { ReactSiteElements } from './react.ts';
