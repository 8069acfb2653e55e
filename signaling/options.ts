import type { RequestListener } from 'node:http';
import type { Amounts } from './holdings.ts';
import type { MarksOptions } from './marks/marks.ts';
import type { IceServer } from './protocol.ts';
import type { RendezvousConfig } from '../src/runtime/rendezvous/rendezvous.ts';
import type { VaultOptions } from './vaults/vaults.ts';

/** Options of `startSignaling`. */
export type SignalingOptions = MarksOptions & VaultOptions & ServerOptions;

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
  /** Replaces totals of what the server holds for all connections, and the memory of its marks. */
  readonly totals?: Partial<Amounts> & { readonly marks?: number };
  /** Whether the last entry of `X-Forwarded-For` is the visitor's address. Default false. */
  readonly trustsProxy?: boolean;
  /** A header that the host overwrites with the visitor's address. It is read in place of `X-Forwarded-For`. */
  readonly clientIpHeader?: string | undefined;
  /** A websocket is pinged after this long without traffic, and closed after three times as long. Default 10,000. */
  readonly pingMs?: number;
  /** How long a page that was reported unreachable has to answer a ping. Default 3,000. */
  readonly probeMs?: number;
  /** Timeouts and limits of the rendezvous. */
  readonly rendezvous?: Partial<RendezvousConfig>;
  /** Whether the server carries the links of pages between which WebRTC finds no route. Default true. */
  readonly tunnels?: boolean;
  /** The folder or the `postgres://` address at which the server keeps vaults. Without it, the server offers none. */
  readonly vaults?: string | undefined;
  /** Answers the requests outside the base path. */
  readonly site?: RequestListener | undefined;
  /** Called for each refused request or connection. `reason` comes from a fixed set. */
  readonly onRefusal?: (reason: string, message: string) => void;
  /** Called when the options seem not to fit the host. */
  readonly onWarning?: (message: string) => void;
  /** Called with internal errors of the server. */
  readonly onError?: (error: unknown) => void;
};

export const DEFAULTS = {
  host: '127.0.0.1',
  path: '/signaling',
  clientCountMax: 5_000,
  pingMs: 10_000,
  probeMs: 3_000,
};

/** Validates and normalises the base path; `''` is the root. */
export function pathOf({ path = DEFAULTS.path }: Pick<SignalingOptions, 'path'>): string {
  const trimmed = path.replace(/\/+$/, '');
  if (trimmed !== '' && !/^(\/[A-Za-z0-9._~-]+)+$/.test(trimmed)) {
    throw new Error(`path must look like ${DEFAULTS.path}, got "${path}"`);
  }
  return trimmed;
}

/** Where this machine itself reaches the server. */
export function hostOf({ host = DEFAULTS.host }: SignalingOptions): string {
  if (host === '0.0.0.0' || host === '::') return 'localhost';
  return host.includes(':') ? `[${host}]` : host;
}
