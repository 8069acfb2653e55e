import type { ReactProps } from '../../../elements/index.ts';
import type { TabView } from './tab-view.ts';
import type { ViewChangeEvent } from './view-change-event.ts';

/** `<tab-view>` in React's JSX. */
export interface ReactViewElements {
  'tab-view': ReactProps<TabView, 'signaling' | 'secret'> & {
    readonly onviewchange?: ((event: ViewChangeEvent) => void) | undefined;
  };
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactViewElements {}
  }
}
