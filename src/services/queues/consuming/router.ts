import * as v from 'valibot';
import type { HandlerContext, PeerId, Tabring, Value } from '../../../index.ts';
import { HANDLER, requestSchema, type Reply, type Request } from '../protocol.ts';

/** This tab's consumer of one queue. */
export interface Route {
  answer(request: Request, from: PeerId, context: HandlerContext): Promise<Reply>;
}

type Router = { readonly routes: Map<string, Route>; readonly remove: () => void };

/** All queues of a tab share one request handler. */
const routers = new WeakMap<Tabring, Router>();

export function findRoute(ring: Tabring, queue: string): Route | undefined {
  return routers.get(ring)?.routes.get(queue);
}

/** Passes the requests for a queue to `route`. Returns a function that ends that. */
export function addRoute(ring: Tabring, queue: string, route: Route): () => void {
  const { routes, remove } = routers.get(ring) ?? openRouter(ring);
  routes.set(queue, route);
  return () => {
    if (routes.get(queue) !== route) return;
    routes.delete(queue);
    if (routes.size > 0) return;
    remove();
    routers.delete(ring);
  };
}

function openRouter(ring: Tabring): Router {
  const routes = new Map<string, Route>();
  const remove = ring.handle(HANDLER, async (request: unknown, from, context): Promise<Value> => {
    if (!v.is(requestSchema, request)) return { type: 'absent' };
    return (await routes.get(request.queue)?.answer(request, from, context)) ?? { type: 'absent' };
  });
  routers.set(ring, { routes, remove });
  return { routes, remove };
}
