import { startSignalingProcess } from '../../../scripts/signaling-process.ts';
import { TemporaryVaults } from '../../../src/testing/signaling-process.ts';
import { serveYjs } from '../../visits/yjs-server.ts';
import type { Library } from '../comparison.ts';
import type { Server } from '../servers/server.ts';
import { version } from '../versions.ts';

export const FEATURE_QUESTIONS = ['a write is done when', 'a reader of a link'] as const;

async function serveVaults(): Promise<Server> {
  const vaults = new TemporaryVaults();
  const server = await startSignalingProcess({ port: 0, host: '127.0.0.1', args: vaults.args });
  return {
    address: server.url,
    async close() {
      await server.stop();
      await vaults.remove();
    },
  };
}

async function serveDocument(): Promise<Server> {
  const server = await serveYjs();
  return { address: `ws://127.0.0.1:${server.port}`, close: async () => server.close() };
}

export const FEATURE_LIBRARY: Readonly<Record<string, Library>> = {
  tabring: {
    title: 'tabring',
    serve: serveVaults,
    isConfirming: true,
    promises: ['it is flushed to disk', 'checks a signature, and cannot write'],
  },
  dexie: {
    title: `Dexie ${version('dexie')}`,
    isConfirming: true,
    promises: ['IndexedDB has it, not flushed', '–'],
  },
  yjs: {
    title: `Yjs ${version('yjs')}`,
    serve: serveDocument,
    isConfirming: false,
    promises: ['it is in memory', 'trusts the server, and can write'],
  },
};
