/* oxlint-disable typescript/ban-ts-comment, typescript/no-namespace -- React's JSX types are a namespace of an optional module. */
/** @ts-ignore: an application without React has none of its types, and does not need these. */
import type { DetailedHTMLProps, HTMLAttributes } from 'react';
import type { RingBroadcast } from './ring-broadcast.ts';
import type { RingStreamTree } from './ring-stream-tree.ts';
import type { RingWatch } from './ring-watch.ts';
import type { StreamElement } from './stream-element.ts';

/** The props of an element: those of HTML, its own properties, and its attributes with a hyphen. */
type Props<
  Element extends StreamElement,
  Names extends keyof Element,
  Attributes extends string,
> = DetailedHTMLProps<HTMLAttributes<Element>, Element> & {
  readonly [Name in Names | 'name' | 'ring']?: Element[Name] | undefined;
} & { readonly [Name in Attributes]?: number | string | undefined };

/** The stream elements in React's JSX. */
export interface ReactStreamElements {
  'ring-broadcast': Props<
    RingBroadcast,
    'sources' | 'kbps' | 'height' | 'uploadKbps' | 'muted',
    'upload-kbps'
  >;
  'ring-watch': Props<
    RingWatch,
    'latencyMs' | 'uploadKbps' | 'muted' | 'relays',
    'latency-ms' | 'upload-kbps'
  >;
  'ring-stream-tree': Props<RingStreamTree, 'nodesMax', 'nodes-max'>;
}

/** @ts-ignore: as above. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactStreamElements {}
  }
}
