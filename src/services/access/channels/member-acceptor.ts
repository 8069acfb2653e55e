import type { Acceptor } from './channel.ts';

/**
 * Where `tabring-member --serve-clients` puts its `Acceptor` on the page's global object. An application's page bundles
 * its own copy of the library, so this name and the contract of channels must stay compatible.
 */
export const MEMBER_CLIENTS: unique symbol = Symbol.for('tabring/member/clients');

/** The WebSocket clients of the always-on peer that has opened this page; null in every other page. */
export function memberAcceptor(): Acceptor | null {
  return (Reflect.get(globalThis, MEMBER_CLIENTS) as Acceptor | undefined) ?? null;
}
