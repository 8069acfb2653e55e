import type { WebSocket } from 'ws';
import { serveSockets, type Server } from './server.ts';

type Event = { readonly id: string; readonly tags: readonly (readonly string[])[] };
type Filter = { readonly '#x': readonly string[] };

/** What Trystero says to a relay of Nostr. */
type Message =
  | readonly ['REQ', subscription: string, filter: Filter]
  | readonly ['CLOSE', subscription: string]
  | readonly ['EVENT', event: Event];

/** As much of a relay of Nostr as Trystero uses: events are passed on, and none is kept. */
export function serveTrystero(): Promise<Server> {
  const filtersOf = new Map<WebSocket, Map<string, Filter>>();
  const publish = (event: Event): void => {
    const topics = event.tags.flatMap(([name, topic]) => (name === 'x' && topic ? [topic] : []));
    for (const [socket, filters] of filtersOf) {
      for (const [subscription, filter] of filters) {
        if (!topics.some(topic => filter['#x'].includes(topic))) continue;
        socket.send(JSON.stringify(['EVENT', subscription, event]));
      }
    }
  };
  const take = (message: Message, from: WebSocket): void => {
    const own = filtersOf.get(from) ?? new Map<string, Filter>();
    filtersOf.set(from, own);
    if (message[0] === 'REQ') {
      own.set(message[1], message[2]);
      from.send(JSON.stringify(['EOSE', message[1]]));
    } else if (message[0] === 'CLOSE') own.delete(message[1]);
    else {
      from.send(JSON.stringify(['OK', message[1].id, true, '']));
      publish(message[1]);
    }
  };
  return serveSockets(
    (message, from) => take(message as Message, from),
    socket => filtersOf.delete(socket),
  );
}
