import { passthroughMapper } from '@libp2p/kad-dht';

/** Options of the hash table, the same in the pages and at the relay. */
export const DHT = {
  protocol: '/tabring-bench/kad/1.0.0',
  clientMode: false,
  // Everybody is on this machine, at addresses that are left out elsewhere.
  peerInfoMapper: passthroughMapper,
  validators: { bench: () => {} },
  selectors: { bench: () => 0 },
};
