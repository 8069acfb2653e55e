import { onLeave, type Leavable } from '../lifecycle/closing.ts';

type Ring = Leavable & { readonly network: string };

/** The rings of this page that have not left, each with the stamp of the code that joined. */
const stamps = new Map<Ring, string>();

/** The versions of the calling modules. Vite and webpack put one into the address of each module that they replace. */
export function callerStamp(): string {
  return String(new Error().stack?.match(/[?&]t=\d+|\w+\.hot-update/g));
}

/** Warns if code that a hot reload has replaced is still on this network. A page may join twice on purpose. */
export function warnOfHotReload(ring: Ring, stamp: string): void {
  if ([...stamps].some(([other, its]) => other.network === ring.network && its !== stamp)) {
    console.warn(
      `tabring: a hot reload has added a peer of "${ring.network}" to this page. The old code's peer, queue consumers and listeners keep running. Close the old ring before you join: see tabring/docs/build/development.md#hot-reloading.`,
    );
  }
  stamps.set(ring, stamp);
  onLeave(ring, () => stamps.delete(ring));
}
