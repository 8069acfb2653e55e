import { TabringError, type PeerId, type PeerState, type Tabring } from '../../index.ts';

/** Why a holder should be replaced: its state according to `watchPeer`, or no progress in time. */
export type Loss = Exclude<PeerState, 'alive'> | 'stalled';

export interface WatchHolderOptions {
  /** Reports `stalled` after this time; see `patienceMs`. Pass it only while work is waiting. */
  readonly patienceMs?: number;
}

/**
 * Calls `onLoss` once, when the holder is suspected, gone or restarted, or when the patience ends.
 * The call is never synchronous. Returns a function that stops watching: after progress, stop and
 * watch again.
 */
export function watchHolder(
  ring: Tabring,
  holder: PeerId,
  onLoss: (loss: Loss) => void,
  { patienceMs }: WatchHolderOptions = {},
): () => void {
  const stops: (() => void)[] = [];
  const stop = (): void => stops.splice(0).forEach(one => one());
  const report = (loss: Loss): void => {
    stop();
    onLoss(loss);
  };
  if (patienceMs !== undefined) {
    stops.push(ring.environment.after(patienceMs, () => report('stalled')));
  }
  if (holder === ring.id) return stop;
  try {
    stops.push(
      ring.watchPeer(holder, ({ state }) => {
        if (state !== 'alive') report(state);
      }),
    );
  } catch (error) {
    // A tab that watches too many peers, or has left, relies on the patience alone.
    if (!(error instanceof TabringError) || error.code === 'invalid-argument') throw error;
  }
  return stop;
}
