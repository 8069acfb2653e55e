import type { ReactProps } from '../../../../elements/index.ts';
import type { RingHistory } from './ring-history.ts';

/** `<ring-history>` in React's JSX. */
export interface ReactHistoryElements {
  'ring-history': ReactProps<RingHistory, 'history' | 'row' | 'describe'>;
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactHistoryElements {}
  }
}
