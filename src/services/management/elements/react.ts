import type { ReactProps } from '../../../elements/index.ts';
import type { RingInspector } from './ring-inspector/ring-inspector.ts';
import type { RingLoops } from './ring-loops/ring-loops.ts';

/** The management elements in React's JSX. */
export interface ReactManagementElements {
  'ring-inspector': ReactProps<RingInspector, 'ring'>;
  'ring-loops': ReactProps<RingLoops, 'ring' | 'featured'>;
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactManagementElements {}
  }
}
