import type { Tabring } from '../../../index.ts';
import { simulatedStorage } from '../../../kit/simulated-storage.ts';
import type { Acceptor, Channel } from './channel.ts';

/** A gateway in a simulated tab, as simulated clients find it. */
export type SimulatedListing = {
  readonly ring: Tabring;
  readonly address: string;
  accept(channel: Channel): void;
};

/** The name of a tab's `Set` of listings. A page that crashes leaves its own behind, so readers check the ring. */
export const LISTINGS = 'access/listings';

export function simulatedAcceptor(ring: Tabring, address: string): Acceptor {
  return accept => {
    const listings = simulatedStorage(ring, LISTINGS, () => new Set<SimulatedListing>());
    const listing = { ring, address, accept };
    listings?.add(listing);
    return () => void listings?.delete(listing);
  };
}
