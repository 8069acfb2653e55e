import type { WebSocket } from 'ws';
import { serveSockets, type Server } from './server.ts';

type Published = { readonly type: 'publish'; readonly topic: string };

/** What y-webrtc sends to its signaling server. */
type Message =
  | { readonly type: 'subscribe'; readonly topics: readonly string[] }
  | { readonly type: 'unsubscribe'; readonly topics: readonly string[] }
  | Published
  | { readonly type: 'ping' };

/** Does what the server in the package of y-webrtc does, which would listen on all interfaces. */
export function serveYjs(): Promise<Server> {
  const topicsOf = new Map<WebSocket, Set<string>>();
  const publish = (message: Published): void => {
    const all = [...topicsOf].filter(([, topics]) => topics.has(message.topic));
    const text = JSON.stringify({ ...message, clients: all.length });
    for (const [socket] of all) socket.send(text);
  };
  const take = (message: Message, from: WebSocket): void => {
    const own = topicsOf.get(from) ?? new Set();
    topicsOf.set(from, own);
    if (message.type === 'subscribe') for (const topic of message.topics) own.add(topic);
    else if (message.type === 'unsubscribe') for (const topic of message.topics) own.delete(topic);
    else if (message.type === 'ping') from.send('{"type":"pong"}');
    else publish(message);
  };
  return serveSockets(
    (message, from) => take(message as Message, from),
    socket => topicsOf.delete(socket),
  );
}
