import { onLeave } from '../../../../kit/closing.ts';
import { isRing, type PartitionStore } from '../../support/store.ts';
import { remoteOf } from '../remote.ts';

interface RingListener {
  /** The connection, the majority or the lineage has changed. `isReachable` is false if the majority may be lost. */
  readonly onChange: (isReachable: boolean) => void;
  /** The peer has paused, as in a frozen page. `onChange` follows when it resumes. */
  readonly onPause: () => void;
  /** The ring is left, or the client is closed. That call waits for the result. */
  readonly onClose: () => Promise<void>;
}

/** Reports the state of a ring or a client in the same three calls. Any other store has no state to report. */
export function watchRing(ring: PartitionStore, listener: RingListener): void {
  const { onChange, onPause, onClose } = listener;
  remoteOf(ring)?.watch(onChange, onClose);
  if (!isRing(ring)) return;

  let isMissing = Boolean(ring.missing);
  const report = (): void => {
    if (ring.status === 'left') return; // `onClose` reports that.
    if (ring.status === 'paused') onPause();
    else onChange(!isMissing && ring.status !== 'isolated');
  };

  const stops = [
    ring.on('statuschange', report),
    ring.on('lineagechange', report),
    // This event fires for any change of the ring. It matters only if keys begin or cease to wait for missing browsers.
    ring.on('ringchange', () => {
      if (isMissing === Boolean(ring.missing)) return;
      isMissing = !isMissing;
      report();
    }),
  ];

  onLeave(ring, () => {
    for (const stop of stops) stop();
    return onClose();
  });
}
