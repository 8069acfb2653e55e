import type { KeySelectEvent } from './ring-store/key-select-event.ts';
import type { KeysChangeEvent } from './ring-store/keys-change-event.ts';
import type { ReactProps } from './react-props.ts';
import type { RingLog } from './ring-log/ring-log.ts';
import type { RingStatusElement } from './ring-status/ring-status.ts';
import type { RingStore } from './ring-store/ring-store.ts';
import type { RingTransaction } from './ring-transaction/ring-transaction.ts';
import type { PeerSelectEvent } from './ring-view/peer-select-event.ts';
import type { RingView } from './ring-view/ring-view.ts';
import type { RingErrorEvent } from './tab-ring/ring-error-event.ts';
import type { RingReadyEvent } from './tab-ring/ring-ready-event.ts';
import type { TabRing } from './tab-ring/tab-ring.ts';

type Listener<Type extends Event> = ((event: Type) => void) | undefined;

/**
 * The elements in React's JSX. React 19 sets properties, and listens to `on` with the name of an event; React 18 sets
 * only attributes. A server renders only text, numbers and `true`, and hydration sets nothing: write `may-found="false"`
 * there, and set other values and listeners through a `ref`.
 */
export interface ReactElements {
  /** Set `onMerge`, `onLineageConflict` and `onObstacle` through a `ref`: React treats such props as event listeners. */
  'tab-ring': ReactProps<
    TabRing,
    | 'network'
    | 'signaling'
    | 'replicationDegree'
    | 'store'
    | 'iceServers'
    | 'joinRing'
    | 'ringRole'
    | 'placement'
    | 'label'
    | 'localLinks'
    | 'onMajorityLoss'
    | 'continueAfterMs'
    | 'mayContinue'
    | 'secret'
    | 'vault'
    | 'localFirst'
    | 'mayFound'
    | 'version'
    | 'timeoutMs'
    | 'config'
    | 'confirmClose'
    | 'defer'
  > & {
    readonly 'replication-degree'?: number | string | undefined;
    readonly 'ring-role'?: TabRing['ringRole'];
    readonly 'ice-servers'?: string | undefined;
    readonly 'local-links'?: TabRing['localLinks'];
    readonly 'on-majority-loss'?: TabRing['onMajorityLoss'];
    readonly 'continue-after-ms'?: number | string | undefined;
    readonly 'may-continue'?: 'true' | 'false' | undefined;
    readonly 'local-first'?: 'true' | 'false' | undefined;
    readonly 'may-found'?: 'true' | 'false' | undefined;
    readonly 'confirm-close'?: 'true' | 'false' | undefined;
    readonly 'timeout-ms'?: number | string | undefined;
    readonly onringready?: Listener<RingReadyEvent>;
    readonly onringerror?: Listener<RingErrorEvent>;
  };
  /** Its property `key` can only be set through a `ref`, because React reserves props of this name. */
  'ring-view': ReactProps<RingView, 'ring' | 'source' | 'snapshot' | 'replicas'> & {
    readonly onpeerselect?: Listener<PeerSelectEvent>;
  };
  'ring-store': ReactProps<RingStore, 'ring' | 'keys' | 'selected'> & {
    readonly onkeyselect?: Listener<KeySelectEvent>;
    readonly onkeyschange?: Listener<KeysChangeEvent>;
  };
  'ring-log': ReactProps<
    RingLog,
    'ring' | 'source' | 'linesMax' | 'paused' | 'topics' | 'elapsed',
    'lines-max'
  >;
  'ring-status': ReactProps<RingStatusElement, 'ring' | 'describe'>;
  'ring-transaction': ReactProps<RingTransaction, 'ring' | 'source' | 'phaseMs', 'phase-ms'>;
}

/** @ts-ignore: an application may lack React's types. */
declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends ReactElements {}
  }
}
