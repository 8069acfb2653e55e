/* oxlint-disable typescript/ban-ts-comment, typescript/no-namespace -- React's JSX types are a namespace of an optional module. */
/** @ts-ignore: an application without React has none of its types, and does not need these. */
import type { DetailedHTMLProps, HTMLAttributes } from 'react';
import type { RingSite } from './ring-site.ts';

/** `<ring-site>` in React's JSX. */
export interface ReactSiteElements {
  'ring-site': DetailedHTMLProps<HTMLAttributes<RingSite>, RingSite> & {
    readonly [Name in 'files' | 'name' | 'host' | 'path']?: RingSite[Name] | undefined;
  };
}

/** @ts-ignore: as above. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactSiteElements {}
  }
}
