import type { ReactProps } from '../../../elements/index.ts';
import type { RingSite } from './ring-site.ts';

/** `<ring-site>` in React's JSX. */
export interface ReactSiteElements {
  'ring-site': ReactProps<RingSite, 'files' | 'name' | 'host' | 'path'>;
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactSiteElements {}
  }
}
