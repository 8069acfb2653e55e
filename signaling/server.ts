import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import * as v from 'valibot';
import {
  BEACON_BYTES_MAX,
  listening,
  parseLastFrames,
  TUNNEL_PATH,
} from '../src/runtime/tunnel/frames.ts';
import { VAULT_PATH } from '../src/runtime/vault/frames.ts';
import { readBody, requireMethod, sendJson, sendPreflight, sendRefusal } from './http.ts';
import { iceIssuerFrom, type IceIssuer } from './ice.ts';
import { Marks, type MarksOptions } from './marks.ts';
import { PeerServer } from './peer-server.ts';
import {
  BODY_BYTES_MAX,
  HEALTH_PATH,
  PEER_SERVER_KEY,
  PROTOCOL,
  Refusal,
  RENDEZVOUS_PATH,
  parseRequest,
  type IceServer,
  type RendezvousAnswer,
  type RendezvousRequest,
} from './protocol.ts';
import { Rendezvous, type RendezvousConfig } from './rendezvous.ts';
import { Tunnels } from './tunnels/tunnels.ts';
import type { VaultLimits } from './vaults/ledger.ts';
import { VaultSockets } from './vaults/sockets.ts';
import { Vaults } from './vaults/vaults.ts';

/** Options of `startSignaling`. */
export type SignalingOptions = MarksOptions & VaultLimits & ServerOptions;

type ServerOptions = {
  /** The port to listen on; 0 picks a free port. */
  readonly port: number;
  /** The address to listen on. Default `127.0.0.1`. */
  readonly host?: string;
  /** The base path of all routes. Default `/signaling`. */
  readonly path?: string;
  /** The STUN and TURN servers for pages. By default they are read from `STUN_URLS` and `TURN_URLS`. */
  readonly iceServers?: readonly IceServer[];
  /** The maximum number of connected pages. Default 5,000. */
  readonly clientCountMax?: number;
  /** A websocket is pinged after this long without traffic, and closed after three times as long. Default 10,000. */
  readonly pingMs?: number;
  /** How long a page that was reported unreachable has to answer a ping. Default 3,000. */
  readonly probeMs?: number;
  /** Timeouts and limits of the rendezvous. */
  readonly rendezvous?: Partial<RendezvousConfig>;
  /** Whether the server carries the links of pages between which WebRTC finds no route. Default true. */
  readonly tunnels?: boolean;
  /** The folder in which the server keeps vaults. Without it, the server offers none. */
  readonly vaults?: string | undefined;
  /** Called with internal errors of the server. */
  readonly onError?: (error: unknown) => void;
};

/** A running signaling server. */
export type SignalingServer = {
  /** The address to give to `Tabring.join` as `signaling`. */
  readonly url: string;
  readonly port: number;
  /** Closes all connections and frees the port. */
  close(): Promise<void>;
};

/** Closes connections that a client holds open without finishing its request. */
const REQUEST_TIMEOUT_MS = 10_000;

/** How often requests that take too long are looked for. */
const CHECK_MS = 1_000;

/**
 * Connections that wait to be accepted. Beyond them the system drops new ones, which try again only after seconds; and
 * after a restart all members come at once. Node's default is 511.
 */
const BACKLOG = 4_096;

/** The interval of housekeeping, and so the resolution of all timeouts of websockets and networks. */
const SWEEP_MS = 500;

const DEFAULTS = {
  host: '127.0.0.1',
  path: '/signaling',
  clientCountMax: 5_000,
  pingMs: 10_000,
  probeMs: 3_000,
};

/** Starts the signaling server. Rejects if an option is invalid or the port is unavailable. */
export async function startSignaling(options: SignalingOptions): Promise<SignalingServer> {
  const server = createServer({ connectionsCheckingInterval: CHECK_MS });
  const vaults = options.vaults === undefined ? null : await Vaults.open(options.vaults, options);
  let signaling: Signaling | undefined;
  try {
    signaling = new Signaling(server, options, vaults);
    await listen(server, options);
  } catch (error) {
    await (signaling ?? vaults)?.close();
    throw error;
  }
  const { port } = server.address() as AddressInfo;
  const url = `http://${hostOf(options)}:${port}${pathOf(options)}`;
  return { url, port, close: () => signaling.close() };
}

class Signaling {
  readonly #server: Server;
  readonly #options: SignalingOptions;
  readonly #path: string;
  readonly #issueIce: IceIssuer;
  readonly #marks: Marks;
  readonly #rendezvous: Rendezvous;
  readonly #pages: PeerServer;
  readonly #tunnels: Tunnels | null;
  readonly #vaults: Vaults | null;
  readonly #vaultSockets: VaultSockets;
  readonly #startedAt = performance.now();
  readonly #tidyTimer: ReturnType<typeof setInterval>;
  /** The network of the request that is being answered, if it has a vault. */
  #askedVault: string | null = null;

  constructor(server: Server, options: SignalingOptions, vaults: Vaults | null) {
    this.#vaults = vaults;
    this.#server = server;
    this.#options = options;
    this.#path = pathOf(options);
    const { iceServers } = options;
    this.#issueIce = iceServers ? () => ({ iceServers }) : iceIssuerFrom(process.env);
    this.#marks = new Marks(options);
    this.#rendezvous = new Rendezvous({
      config: options.rendezvous ?? {},
      random: Math.random,
      now: this.#startedAt,
      isMarked: network => this.#marks.has(network) || network === this.#askedVault,
    });
    this.#pages = this.#createPages();
    const { clientCountMax = DEFAULTS.clientCountMax, tunnels = true } = options;
    this.#tunnels = tunnels
      ? new Tunnels({
          socketCountMax: clientCountMax,
          announce: (page, payload) => this.#pages.send(page, { type: 'CALL', payload }),
        })
      : null;
    this.#vaultSockets = new VaultSockets({
      vaults,
      connectionCountMax: clientCountMax,
      onError: error => options.onError?.(error),
    });
    this.#tidyTimer = setInterval(() => {
      this.#rendezvous.tidy(performance.now());
      this.#vaultSockets.sweep(performance.now());
      this.#tunnels?.sweep(performance.now());
    }, SWEEP_MS);
    server.requestTimeout = REQUEST_TIMEOUT_MS;
    server.headersTimeout = REQUEST_TIMEOUT_MS;
    server.on('request', (request, response) => void this.#onRequest(request, response));
    server.on('upgrade', (request, stream, head) => {
      const path = request.url?.split('?')[0];
      if (path === this.#path + VAULT_PATH) this.#vaultSockets.upgrade(request, stream, head);
      else if (path === this.#path + TUNNEL_PATH && this.#tunnels) {
        this.#tunnels.upgrade(request, stream, head);
      } else this.#pages.upgrade(request, stream, head);
    });
    // A failed `accept` must not end the process. Errors before that reject `startSignaling`.
    server.once('listening', () => server.on('error', error => options.onError?.(error)));
  }

  async close(): Promise<void> {
    clearInterval(this.#tidyTimer);
    this.#pages.close();
    this.#vaultSockets.close();
    this.#tunnels?.close();
    const closed = new Promise<void>(resolve => this.#server.close(() => resolve()));
    this.#server.closeAllConnections();
    await closed;
    await this.#vaults?.close();
  }

  #createPages(): PeerServer {
    const { clientCountMax, pingMs, probeMs } = { ...DEFAULTS, ...this.#options };
    return new PeerServer(this.#server, {
      path: this.#path === '' ? '/' : this.#path,
      clientCountMax,
      sweepMs: SWEEP_MS,
      pingMs,
      probeMs,
      now: () => performance.now(),
      onHeard: id => this.#rendezvous.hear(id, performance.now()),
      onLeave: id => this.#rendezvous.renounce(id, performance.now()),
      onListen: (id, payload) => {
        const { success, output } = v.safeParse(listening, payload, { abortEarly: true });
        if (success) this.#tunnels?.names.set(id, output);
      },
      onGone: (id, isGoodbye) => {
        this.#tunnels?.names.delete(id);
        if (isGoodbye) this.#rendezvous.close(id, performance.now());
        else this.#rendezvous.lose(id, performance.now());
      },
    });
  }

  async #onRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#route(request, response);
    } catch (error) {
      if (error instanceof Refusal) return sendRefusal(response, error);
      this.#options.onError?.(error);
      sendRefusal(response, new Refusal(500, 'internal', 'Internal server error.'));
    }
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = pathOfRequest(request);
    switch (path) {
      case this.#path:
        requireMethod(request, response, ['GET', 'HEAD']);
        return sendJson(response, 200, this.#describe());
      case this.#path + HEALTH_PATH:
        requireMethod(request, response, ['GET', 'HEAD']);
        return this.#onHealth(response);
      case this.#path + RENDEZVOUS_PATH:
        return this.#onRendezvous(request, response);
      case this.#path + TUNNEL_PATH:
        return this.#onLastFrames(request, response);
      case `${this.#path}/${PEER_SERVER_KEY}/id`:
        requireMethod(request, response, ['GET', 'HEAD']);
        return this.#pages.handle(request, response);
      default:
        throw new Refusal(404, 'not-found', `Unknown path. The base path is ${this.#path || '/'}.`);
    }
  }

  async #onHealth(response: ServerResponse): Promise<void> {
    const cause = await this.#vaults?.fault();
    if (cause) sendJson(response, 503, { status: 'cannot-write', cause });
    else sendJson(response, 200, { status: 'ok' });
  }

  async #onLastFrames(request: IncomingMessage, response: ServerResponse): Promise<void> {
    requireMethod(request, response, ['POST']);
    const last = parseLastFrames(await readBody(request, response, BEACON_BYTES_MAX));
    if (!last) throw new Refusal(400, 'malformed', 'The body must have a secret and frames.');
    this.#tunnels?.takeLastFrames(last);
    sendJson(response, 200, {});
  }

  async #onRendezvous(request: IncomingMessage, response: ServerResponse): Promise<void> {
    requireMethod(request, response, ['GET', 'POST', 'OPTIONS']);
    if (request.method === 'OPTIONS') return sendPreflight(response, 'GET, POST');
    if (request.method === 'GET') {
      const offers = { ...this.#issueIce(Date.now()), ...(this.#tunnels && { hasTunnels: true }) };
      return sendJson(response, 200, { protocol: PROTOCOL, ...offers });
    }
    const body = await readBody(request, response, BODY_BYTES_MAX);
    const asked = parseRequest(body);
    const hasVault = await this.#vaults?.has(asked.network);
    this.#askedVault = hasVault ? asked.network : null;
    const answer = this.#answer(asked);
    sendJson(response, 200, { protocol: PROTOCOL, ...answer, ...(hasVault && { hasVault }) });
  }

  #answer(request: RendezvousRequest): RendezvousAnswer {
    const now = performance.now();
    this.#authenticate(request);
    // A wrong token does not refuse the request: the network needs its always-on peer more than its mark.
    const { network, operatorToken } = request;
    const isTokenAccepted =
      operatorToken !== undefined && this.#marks.present(network, operatorToken);
    this.#rendezvous.hear(request.id, now);
    for (const id of this.#rendezvous.report(request, request.failed, now)) this.#pages.probe(id);
    switch (request.action) {
      case 'introduce':
        return orFull(this.#rendezvous.introduce(request, now));
      case 'renew':
        return orFull(this.#rendezvous.renew(request, now));
      case 'register': {
        const isListed = this.#rendezvous.register(request, now);
        return {
          type: 'registered',
          isListed: isListed === true,
          ...(isTokenAccepted && { isTokenAccepted }),
        };
      }
      case 'find':
        return { type: 'members', members: this.#rendezvous.find(request, now) };
      case 'withdraw':
        this.#rendezvous.withdraw(request.id, now);
        return { type: 'withdrawn' };
      default:
        return request satisfies never;
    }
  }

  /** Only a connected page counts: this is what makes an entry vanish together with its page. */
  #authenticate({ id, token }: RendezvousRequest): void {
    const expected = this.#pages.tokenOf(id);
    if (expected === undefined) {
      throw new Refusal(409, 'not-connected', 'Open the PeerServer websocket of this id first.');
    }
    if (token !== expected) {
      throw new Refusal(
        403,
        'wrong-token',
        'The token must match the token of the websocket with this id.',
      );
    }
  }

  /** For people who open the address, and for whatever watches the server. */
  #describe(): object {
    return {
      name: 'tabring signaling server',
      protocol: PROTOCOL,
      use: 'Give this address to Tabring.join as `signaling`.',
      uptimeSeconds: Math.round((performance.now() - this.#startedAt) / 1000),
      pages: this.#pages.pageCount,
      members: this.#rendezvous.memberCount,
      networks: this.#rendezvous.networkCount,
      ...this.#tunnels?.status,
      ...this.#vaults?.status,
    };
  }
}

function orFull<Answer extends { type: string }>(
  answer: Answer,
): Exclude<Answer, { type: 'full' }> {
  if (answer.type === 'full') {
    throw new Refusal(503, 'full', 'The server has reached its limit of networks.');
  }
  return answer as Exclude<Answer, { type: 'full' }>;
}

/** Without the slash at its end; `''` is the root. */
function pathOfRequest(request: IncomingMessage): string {
  try {
    return new URL(request.url ?? '', 'http://signaling').pathname.replace(/\/$/, '');
  } catch {
    throw new Refusal(400, 'malformed', 'The request URL is malformed.');
  }
}

/** Validates and normalises the base path; `''` is the root. */
export function pathOf({ path = DEFAULTS.path }: Pick<SignalingOptions, 'path'>): string {
  const trimmed = path.replace(/\/+$/, '');
  if (trimmed !== '' && !/^(\/[A-Za-z0-9._~-]+)+$/.test(trimmed)) {
    throw new Error(`path must look like ${DEFAULTS.path}, got "${path}"`);
  }
  return trimmed;
}

/** Where this machine itself reaches the server. */
function hostOf({ host = DEFAULTS.host }: SignalingOptions): string {
  if (host === '0.0.0.0' || host === '::') return 'localhost';
  return host.includes(':') ? `[${host}]` : host;
}

function listen(server: Server, { port, host = DEFAULTS.host }: SignalingOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ port, host, backlog: BACKLOG }, () => {
      server.off('error', reject);
      resolve();
    });
  });
}
