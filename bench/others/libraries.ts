import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { startSignalingProcess } from '../../scripts/signaling-process.ts';
import type { Library } from './comparison.ts';
import type { Server } from './servers/server.ts';
import { serveTrystero } from './servers/trystero.ts';
import { serveYjs } from './servers/yjs.ts';
import { version } from './versions.ts';

export const QUESTIONS = [
  'a write is done when',
  'another tab reads',
  'two writes at once',
  'what is written is kept',
] as const;

export async function serveTabring(): Promise<Server> {
  const server = await startSignalingProcess({ port: 0, host: '127.0.0.1' });
  return { address: server.url, close: () => server.stop() };
}

/** In a process of its own, since only files of the other folder can import libp2p. */
async function serveLibp2p(installed: string): Promise<Server> {
  const child = fork(join(installed, 'servers/libp2p.js'), { execArgv: [] });
  const ended = once(child, 'exit');
  const address = await Promise.race([
    once(child, 'message').then(([text]) => String(text)),
    ended.then(([code]) => Promise.reject(new Error(`the relay of libp2p ended with ${code}`))),
  ]);
  return {
    address,
    async close() {
      if (child.connected) child.disconnect();
      await ended;
    },
  };
}

export const LIBRARY: Readonly<Record<string, Library>> = {
  tabring: {
    title: 'tabring',
    serve: serveTabring,
    isConfirming: true,
    promises: [
      'a majority of its replicas has it on disk',
      'the last value: linearizable',
      'one after the other; transactions of several keys',
      'on disk, once in each of up to 4 browsers',
    ],
  },
  yjs: {
    title: `Yjs ${version('yjs')}, y-webrtc ${version('y-webrtc')}`,
    serve: serveYjs,
    isConfirming: false,
    promises: [
      'this tab has it; nothing is confirmed',
      'what has reached it so far',
      'merged; no conflict is reported',
      'in memory, in all tabs (y-indexeddb is not used)',
    ],
  },
  trystero: {
    title: `Trystero ${version('trystero')}`,
    serve: serveTrystero,
    isConfirming: false,
    promises: [
      'it is sent; nothing is confirmed',
      'messages, no values',
      'up to the application',
      'nowhere: messages only',
    ],
  },
  libp2p: {
    title: `libp2p ${version('libp2p')}, kad-dht ${version('@libp2p/kad-dht')}`,
    serve: serveLibp2p,
    isConfirming: true,
    promises: [
      'the nearest peers were told',
      'a possibly old value',
      'one of them stays; no conflict is reported',
      'in memory, at the 20 nearest peers',
    ],
  },
};
