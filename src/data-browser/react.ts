import type { ReactProps } from '../elements/index.ts';
import type { RingData } from './ring-data.ts';

/** `<ring-data>` in React's JSX. */
export interface ReactDataElements {
  'ring-data': ReactProps<RingData, 'ring' | 'editable'>;
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactDataElements {}
  }
}
