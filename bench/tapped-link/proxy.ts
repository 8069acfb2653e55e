import { execFileSync } from 'node:child_process';
import { createHash, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { createSecureServer } from 'node:http2';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { join } from 'node:path';

const HOST = '127.0.0.1';

/** HTTP/2 forbids these. */
const HOP_HEADERS = new Set(['connection', 'keep-alive', 'transfer-encoding']);

export interface Proxy {
  readonly port: number;
  /** Chromium caches the files of a certificate that it trusts by this hash, but not after an ignored error. */
  readonly keyHash: string;
  close(): void;
}

function passed(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const isPassed = ([name]: [string, unknown]) => !name.startsWith(':') && !HOP_HEADERS.has(name);
  return Object.fromEntries(Object.entries(headers).filter(isPassed));
}

/** The tutorial's reverse proxy, with TLS and HTTP/2. Its certificate goes into `folder`. Needs `openssl`. */
export async function startProxy(
  folder: string,
  ports: { readonly requests: number; readonly sockets: number },
): Promise<Proxy> {
  const args = 'req -x509 -nodes -newkey rsa:2048 -subj /CN=bench -keyout key.pem -out cert.pem';
  execFileSync('openssl', args.split(' '), { cwd: folder, stdio: 'ignore' });
  const [key, cert] = [
    readFileSync(join(folder, 'key.pem')),
    readFileSync(join(folder, 'cert.pem')),
  ];
  const server = createSecureServer({ key, cert, allowHTTP1: true, noDelay: true });
  server.on('request', (asked, response) => {
    const { url: path, method, authority } = asked;
    const headers = { ...passed(asked.headers), host: authority };
    const inner = request({ host: HOST, port: ports.requests, path, method, headers });
    inner.on('response', answer => {
      response.writeHead(answer.statusCode ?? 502, passed(answer.headers));
      answer.pipe(response);
    });
    inner.on('error', () => response.destroy());
    asked.pipe(inner);
  });
  server.on('upgrade', ({ url, headers }: IncomingMessage, outer: Socket) => {
    const inner = connect({ host: HOST, port: ports.sockets, noDelay: true });
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${String(value)}`);
    inner.write([`GET ${url} HTTP/1.1`, ...lines, '', ''].join('\r\n'));
    // `close` follows each error.
    outer.on('error', () => {}).on('close', () => inner.destroy());
    inner.on('error', () => {}).on('close', () => outer.destroy());
    outer.pipe(inner).pipe(outer);
  });
  await once(server.listen(0, HOST), 'listening');
  const publicKey = new X509Certificate(cert).publicKey.export({ type: 'spki', format: 'der' });
  return {
    port: (server.address() as AddressInfo).port,
    keyHash: createHash('sha256').update(publicKey).digest('base64'),
    close: () => void server.close(),
  };
}
