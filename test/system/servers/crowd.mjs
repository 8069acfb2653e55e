// crowd.mjs CERTIFICATE COUNT: loads the page at https://127.0.0.1/, and connects that many tabs to its signaling
// server. Prints the page, and the number of tabs that were connected at once.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { createSecureContext } from 'node:tls';
import { WebSocket } from 'ws';

const [certificate, count] = process.argv.slice(2);
const secureContext = createSecureContext({ ca: readFileSync(certificate) });

const [response] = await once(
  get('https://127.0.0.1/', { secureContext, agent: false }),
  'response',
);
const page = await text(response);

const sockets = [];
let startedCount = 0;

/** Connects one tab after the other, until one is refused. */
async function connectTabs() {
  while (startedCount < Number(count)) {
    const url = `wss://127.0.0.1/signaling/peerjs?key=peerjs&id=tab${startedCount++}&token=t`;
    const socket = new WebSocket(url, { secureContext });
    const [message] = await once(socket, 'message').catch(() => []);
    if (!String(message).includes('OPEN')) return;
    sockets.push(socket);
  }
}

await Promise.all(Array.from({ length: 25 }, connectTabs));
const openCount = sockets.filter(socket => socket.readyState === WebSocket.OPEN).length;
console.log(JSON.stringify({ page, openCount }));
for (const socket of sockets) socket.terminate();
