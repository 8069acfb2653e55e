import type { ReactProps } from '../../../elements/index.ts';
import type { RingBroadcast } from './ring-broadcast.ts';
import type { RingStreamTree } from './ring-stream-tree.ts';
import type { RingWatch } from './ring-watch.ts';

/** The stream elements in React's JSX. */
export interface ReactStreamElements {
  'ring-broadcast': ReactProps<
    RingBroadcast,
    'name' | 'ring' | 'sources' | 'kbps' | 'height' | 'uploadKbps' | 'muted',
    'upload-kbps'
  >;
  'ring-watch': ReactProps<
    RingWatch,
    'name' | 'ring' | 'latencyMs' | 'uploadKbps' | 'muted' | 'relays',
    'latency-ms' | 'upload-kbps'
  >;
  'ring-stream-tree': ReactProps<RingStreamTree, 'name' | 'ring' | 'nodesMax', 'nodes-max'>;
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactStreamElements {}
  }
}
