import type { Space } from 'tabring/objects';
import { Cart } from './objects/cart.ts';
import { LoyaltyCart } from './objects/loyalty-cart.ts';

export type Release = 1 | 2;

const KEY = 'shop/release';

/** Tabs switch at different times, as they would when they reload. So both releases sell side by side. */
const ROLLOUT_MS = 3_000;

/** Asks all tabs to run this release. */
export function publishRelease({ ring }: Space, release: Release): Promise<void> {
  return ring.put(KEY, release);
}

/** Makes this tab run the published release, and reports each publication. Returns a function that stops it. */
export function followRelease(space: Space, onPublished: (release: Release) => void): () => void {
  const { ring } = space;
  let cancel: (() => void) | undefined;
  const stop = ring.observe(KEY, value => {
    const release = value === 2 ? 2 : 1;
    onPublished(release);
    cancel?.();
    // The next call of this tab takes a cart from an older host, and migrates its state.
    cancel = ring.after(ring.environment.random() * ROLLOUT_MS, () =>
      space.register(release === 2 ? LoyaltyCart : Cart),
    );
  });
  return () => {
    stop();
    cancel?.();
  };
}
