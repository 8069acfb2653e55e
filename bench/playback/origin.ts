import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { parseRange } from '../../src/services/files/worker/range.ts';

export interface Resource {
  readonly body: Uint8Array | string;
  readonly headers: Readonly<Record<string, string>>;
}

export interface Origin {
  /** `http://127.0.0.1:port/` */
  readonly url: string;
  /** The paths of all requests so far. */
  readonly requests: string[];
}

/** Runs `work` beside a web server on this machine, with CORS and ranges. */
export async function withOrigin<T>(
  resourceOf: (path: string, headers: IncomingHttpHeaders) => Resource,
  work: (origin: Origin) => Promise<T>,
): Promise<T> {
  const requests: string[] = [];
  const server = createServer(({ url = '', headers }, response) => {
    requests.push(url);
    const resource = resourceOf(url, headers);
    const body = typeof resource.body === 'string' ? Buffer.from(resource.body) : resource.body;
    const range = parseRange(headers.range ?? null, body.length);
    if (range === 'unsatisfiable') return void response.writeHead(416).end();
    const { from, to } = range ?? { from: 0, to: body.length };
    response.writeHead(range ? 206 : 200, {
      'access-control-allow-origin': headers.origin ?? '*',
      'access-control-allow-credentials': 'true',
      'access-control-expose-headers': 'Vary, Age, Date, ETag, Access-Control-Expose-Headers',
      'accept-ranges': 'bytes',
      'content-length': to - from,
      ...(range && { 'content-range': `bytes ${from}-${to - 1}/${body.length}` }),
      ...resource.headers,
    });
    response.end(body.subarray(from, to));
  });
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  try {
    const { port } = server.address() as AddressInfo;
    return await work({ url: `http://127.0.0.1:${port}/`, requests });
  } finally {
    server.close();
    server.closeAllConnections();
  }
}
