import type { ReactProps } from '../../../elements/index.ts';
import type { RingInvitation } from './ring-invitation/ring-invitation.ts';
import type { RingPeople } from './ring-people/ring-people.ts';

/** `<ring-invitation>` and `<ring-people>` in React's JSX. */
export interface ReactClientElements {
  'ring-invitation': ReactProps<RingInvitation, 'client'> & {
    readonly onforgotten?: ((event: Event) => void) | undefined;
  };
  'ring-people': ReactProps<RingPeople, 'client' | 'group' | 'link' | 'describe'>;
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactClientElements {}
  }
}
