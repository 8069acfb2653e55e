import type { ReactProps } from './react-props.ts';
import type { RingOverviewElement } from './ring-overview/ring-overview.ts';
import type { PeerSelectEvent } from './ring-view/peer-select-event.ts';

/** `<ring-overview>` in React's JSX. */
export interface ReactSimulationElements {
  'ring-overview': ReactProps<RingOverviewElement, 'source'> & {
    readonly onpeerselect?: ((event: PeerSelectEvent) => void) | undefined;
  };
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactSimulationElements {}
  }
}
