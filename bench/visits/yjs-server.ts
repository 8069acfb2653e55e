import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createDecoder, readVarUint } from 'lib0/decoding';
import { createEncoder, length, toUint8Array, writeVarUint, type Encoder } from 'lib0/encoding';
import { WebSocketServer, type WebSocket } from 'ws';
import { readSyncMessage, writeSyncStep1, writeUpdate } from 'y-protocols/sync';
import { Doc } from 'yjs';

/** The first byte of y-websocket's messages that carry the document. */
const SYNC = 0;

export interface YjsServer {
  readonly port: number;
  /** Resolves when the server has this row. y-websocket does not tell the page. */
  untilStored(id: string): Promise<void>;
  close(): void;
}

function send(socket: WebSocket, write: (encoder: Encoder) => unknown): void {
  const encoder = createEncoder();
  writeVarUint(encoder, SYNC);
  write(encoder);
  if (length(encoder) > 1) socket.send(toUint8Array(encoder));
}

/** A server of y-websocket's protocol for one document, which it keeps in memory. */
export async function serveYjs(): Promise<YjsServer> {
  const [doc, server] = [new Doc(), new WebSocketServer({ host: '127.0.0.1', port: 0 })];
  await once(server, 'listening');
  doc.on('update', (update, from) => {
    for (const socket of server.clients) {
      if (socket !== from) send(socket, encoder => writeUpdate(encoder, update));
    }
  });
  server.on('connection', socket => {
    socket.on('message', data => {
      const decoder = createDecoder(data as Buffer);
      if (readVarUint(decoder) !== SYNC) return;
      send(socket, encoder => readSyncMessage(decoder, encoder, doc, socket));
    });
    send(socket, encoder => writeSyncStep1(encoder, doc));
  });
  return {
    port: (server.address() as AddressInfo).port,
    async untilStored(id) {
      while (!doc.getMap('expenses').has(id)) await new Promise(next => doc.once('update', next));
    },
    close() {
      for (const socket of server.clients) socket.terminate();
      server.close();
    },
  };
}
