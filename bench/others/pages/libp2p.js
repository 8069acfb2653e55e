import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2';
import { identify, identifyPush } from '@libp2p/identify';
import { kadDHT } from '@libp2p/kad-dht';
import { ping } from '@libp2p/ping';
import { webRTC } from '@libp2p/webrtc';
import { webSockets } from '@libp2p/websockets';
import { createLibp2p } from 'libp2p';
import { DHT } from '../servers/dht.js';
import { Participant } from './page.ts';

const encoder = new TextEncoder();

/** How soon a tab that has not found a key asks again. */
const ASK_AGAIN_MS = 10;

/** Calls under way at once. With many more it runs into its own limits of streams. */
const LANE_COUNT = 16;

/** Has so many run at once, and the others wait in order. */
function lanes() {
  const waiting = [];
  let free = LANE_COUNT;
  return async run => {
    if (free > 0) free -= 1;
    else await new Promise(resolve => waiting.push(resolve));
    try {
      return await run();
    } finally {
      if (waiting.length > 0) waiting.shift()();
      else free += 1;
    }
  };
}

/** @type {import('./page.ts').Connect} */
async function connect(server, otherCount) {
  const node = await createLibp2p({
    addresses: { listen: [`${server}/p2p-circuit`, '/webrtc'] },
    transports: [
      webSockets(),
      webRTC({ rtcConfiguration: { iceServers: [] } }),
      circuitRelayTransport(),
    ],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionGater: { denyDialMultiaddr: () => false },
    services: {
      identify: identify(),
      identifyPush: identifyPush(),
      ping: ping(),
      dht: kadDHT(DHT),
    },
  });
  await new Promise(resolve => {
    const look = () => {
      if (node.getPeers().length > otherCount) resolve(); // The relay is one of them.
    };
    node.addEventListener('peer:connect', look);
    look();
  });
  const inLane = lanes();
  const nameOf = key => encoder.encode(`/bench/${key}`);
  const write = (key, value) =>
    inLane(() => node.contentRouting.put(nameOf(key), encoder.encode(value)));
  return {
    write,
    async writeAll(records) {
      await Promise.all(records.map(([key, value]) => write(key, value)));
    },
    async until(key) {
      const find = () => node.contentRouting.get(nameOf(key)).catch(() => null);
      while ((await inLane(find)) === null) {
        await new Promise(resolve => setTimeout(resolve, ASK_AGAIN_MS));
      }
    },
    leave: () => node.stop(),
  };
}

window.participant = new Participant(connect);
