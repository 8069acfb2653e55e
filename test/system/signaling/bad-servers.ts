import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import {
  connect,
  createServer as createTcpServer,
  type AddressInfo,
  type Server,
  type Socket,
} from 'node:net';

/** Something else than a signaling server, at an address of its own. */
export type BadServer = { readonly url: string; close(): Promise<void> };

/** Answers HTTP requests in some wrong way; pages of other origins may read it unless told not. */
export function serveHttp(listener: RequestListener, isReadable = true): Promise<BadServer> {
  const server = createServer((request, response) => {
    if (isReadable) response.setHeader('access-control-allow-origin', '*');
    listener(request, response);
  });
  return listen(server);
}

/** Gets connections, and does with them what it likes. */
export function serveTcp(listener: (socket: Socket) => void): Promise<BadServer> {
  return listen(createTcpServer(listener));
}

/** Passes everything on to a port, until it is told to let what is open then hang for ever. */
export async function serveProxy(port: number): Promise<BadServer & { hang(): void }> {
  const pairs = new Set<readonly [Socket, Socket]>();
  const server = await serveTcp(socket => {
    const onward = connect(port, '127.0.0.1');
    pairs.add([socket, onward]);
    onward.on('error', () => {});
    socket.pipe(onward).pipe(socket);
  });
  return {
    ...server,
    hang() {
      for (const [socket, onward] of pairs) {
        socket.unpipe(onward);
        onward.unpipe(socket);
      }
      pairs.clear();
    },
    async close() {
      for (const [, onward] of pairs) onward.destroy();
      await server.close();
    },
  };
}

/** Runs a step with the address of a server, and then closes the server. */
export async function whileServing<T>(
  starting: Promise<BadServer>,
  step: (url: string) => Promise<T>,
): Promise<T> {
  const server = await starting;
  try {
    return await step(server.url);
  } finally {
    await server.close();
  }
}

/** An address at which nobody listens. */
export async function unusedUrl(): Promise<string> {
  const server = await serveTcp(() => {});
  await server.close();
  return server.url;
}

async function listen(server: Server): Promise<BadServer> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket);
    socket.on('error', () => {}); // Pages hang up.
    socket.once('close', () => sockets.delete(socket));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const close = (): Promise<void> =>
    new Promise(done => {
      server.close(() => done());
      for (const socket of sockets) socket.destroy();
    });
  return { url: `http://127.0.0.1:${port}/signaling`, close };
}

const HELLO = JSON.stringify({ protocol: 1, iceServers: [] });

/** A server that says hello like a real one, and does something else with every other request. */
export function afterHello(listener: RequestListener): RequestListener {
  return (request, response) => {
    const isHello = request.url?.includes('/rendezvous?') && request.method === 'GET';
    if (isHello) response.end(HELLO);
    else listener(request, response);
  };
}

export const endless: RequestListener = (_, response) => {
  const send = (): void => {
    while (!response.destroyed && response.write('x'.repeat(10_000)));
  };
  response.on('drain', send);
  send();
};
