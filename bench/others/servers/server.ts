import { once } from 'node:events';
import { WebSocketServer, type WebSocket } from 'ws';

/** What tabs of a library find each other by, on this machine alone. */
export interface Server {
  /** As the library wants it. */
  readonly address: string;
  close(): Promise<void>;
}

/** Serves web sockets at a free port. `take` gets every message, parsed, and whom it is from. */
export async function serveSockets(
  take: (message: unknown, from: WebSocket) => void,
  forget: (socket: WebSocket) => void,
): Promise<Server> {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  await once(server, 'listening');
  server.on('connection', socket => {
    socket.on('message', data => take(JSON.parse(String(data)), socket));
    socket.on('close', () => forget(socket));
  });
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('the server has no port');
  return {
    address: `ws://127.0.0.1:${address.port}`,
    close: () =>
      new Promise(resolve => {
        for (const socket of server.clients) socket.terminate();
        server.close(() => resolve());
      }),
  };
}
