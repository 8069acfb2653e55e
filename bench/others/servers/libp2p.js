import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import { circuitRelayServer } from '@libp2p/circuit-relay-v2';
import { identify, identifyPush } from '@libp2p/identify';
import { kadDHT } from '@libp2p/kad-dht';
import { ping } from '@libp2p/ping';
import { webSockets } from '@libp2p/websockets';
import { createLibp2p } from 'libp2p';
import { DHT } from './dht.js';

/*
 * The node that tabs know at first: they find each other in its hash table, and signal through it. A
 * process of its own, which tells its address to who started it and ends with that one.
 */

const node = await createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0/ws'] },
  transports: [webSockets()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  services: {
    identify: identify(),
    identifyPush: identifyPush(),
    ping: ping(),
    relay: circuitRelayServer({ reservations: { maxReservations: Infinity } }),
    dht: kadDHT(DHT),
  },
});
process.on('disconnect', () => process.exit(0));
process.send?.(String(node.getMultiaddrs()[0]));
