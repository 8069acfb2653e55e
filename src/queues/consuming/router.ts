import * as v from 'valibot';
import type { HandlerContext, PeerId, Tabring, Value } from '../../index.ts';
import { invalid } from '../errors.ts';
import { HANDLER, requestSchema, type Reply, type Request } from '../protocol.ts';

/** Answers the requests for one queue. */
export type Answerer = (request: Request, from: PeerId, context: HandlerContext) => Promise<Reply>;

type Router = { readonly answerers: Map<string, Answerer>; readonly remove: () => void };

/** All queues of a tab share one request handler. */
const routers = new WeakMap<Tabring, Router>();

/** Registers this tab's consumer of a queue. Returns a function that removes it. */
export function route(ring: Tabring, queue: string, answerer: Answerer): () => void {
  const router = routers.get(ring) ?? openRouter(ring);
  if (router.answerers.has(queue)) {
    throw invalid(
      `this tab already consumes the queue ${JSON.stringify(queue)}; await stop() first`,
    );
  }
  router.answerers.set(queue, answerer);
  return () => {
    router.answerers.delete(queue);
    if (router.answerers.size > 0) return;
    router.remove();
    routers.delete(ring);
  };
}

function openRouter(ring: Tabring): Router {
  const answerers = new Map<string, Answerer>();
  const remove = ring.handle(HANDLER, async (payload, from, context): Promise<Value> => {
    const request: unknown = payload;
    if (!v.is(requestSchema, request)) return { type: 'absent' };
    return (await answerers.get(request.queue)?.(request, from, context)) ?? { type: 'absent' };
  });
  routers.set(ring, { answerers, remove });
  return { answerers, remove };
}
