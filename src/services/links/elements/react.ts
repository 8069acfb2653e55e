import type { ReactProps } from '../../../elements/index.ts';
import type { RingLinks } from './ring-links.ts';

/** `<ring-links>` in React's JSX. */
export interface ReactLinksElements {
  'ring-links': ReactProps<
    RingLinks,
    'links' | 'network' | 'signaling' | 'groupUrl' | 'readUrl' | 'pairingUrl'
  >;
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactLinksElements {}
  }
}
