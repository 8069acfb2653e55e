import type { ReactProps } from '../../../elements/index.ts';
import type { RingOutbox } from './ring-outbox/ring-outbox.ts';

/** `<ring-outbox>` in React's JSX. */
export interface ReactCollectionElements {
  'ring-outbox': ReactProps<RingOutbox, 'ring' | 'client' | 'describe'>;
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactCollectionElements {}
  }
}
