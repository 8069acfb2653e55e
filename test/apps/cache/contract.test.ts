import { webCache } from '../../../src/apps/cache/index.ts';
import { openFiles } from '../../../src/services/files/index.ts';
import { describeService } from '../../support/conformance/service-rules.ts';

const prefixes = ['https://origin.invalid/'];
const headers = { 'content-type': 'text/plain', 'cache-control': 'max-age=600' };
let [page, askedCount] = [0, 0];
const origin = async (): Promise<Response> =>
  new Response('', { headers: { ...headers, etag: `${++askedCount}` } });

describeService('a web cache', {
  open: async ({ ring }) => webCache(await openFiles(ring), { prefixes, fetch: origin }),
  hook: 'useWebCache',
  write: (cache, { sim }) => cache(`${prefixes[0]}${++page}`).then(() => sim.sleep(1_000)),
  read: async cache => (await cache(`${prefixes[0]}${page}`)).headers.get('etag'),
  // A request fails only as `fetch` does, so it has no error code and no `timeoutMs`.
  calls: () => ({}),
  immediate: ['metrics'],
  async failInBackground({ ring }, options) {
    const fetch = async () => Object.assign(await origin(), { clone: () => JSON.parse('{') });
    await webCache(await openFiles(ring), { ...options, prefixes, fetch })(prefixes[0]!);
  },
  misuse: (_, { ring }) => webCache(ring as never, { prefixes }),
});
