/* oxlint-disable typescript/ban-ts-comment, typescript/no-namespace -- React's JSX types are a namespace of an optional module. */
/** @ts-ignore: an application without React has none of its types, and does not need these. */
import type { DetailedHTMLProps, HTMLAttributes } from 'react';
import type { RingDrive } from './ring-drive.ts';

/** `<ring-drive>` in React's JSX. */
export interface ReactDriveElements {
  'ring-drive': DetailedHTMLProps<HTMLAttributes<RingDrive>, RingDrive> & {
    readonly [Name in 'drive' | 'path' | 'streaming' | 'actions']?: RingDrive[Name] | undefined;
  } & { readonly onpathchange?: (event: Event) => void };
}

/** @ts-ignore: as above. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactDriveElements {}
  }
}
