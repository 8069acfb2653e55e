import type { ReactProps } from '../../../elements/index.ts';
import type { RingDrive } from './ring-drive.ts';

/** `<ring-drive>` in React's JSX. */
export interface ReactDriveElements {
  'ring-drive': ReactProps<RingDrive, 'drive' | 'path' | 'streaming' | 'actions'> & {
    readonly onpathchange?: (event: Event) => void;
  };
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactDriveElements {}
  }
}
