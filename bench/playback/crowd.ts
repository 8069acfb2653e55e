import type { Tab } from '../../scripts/lab/lab.ts';
import type { Origin, Resource } from './origin.ts';
import type {} from './page.ts';

/** 20 kB that name their path. */
export function publicResource(path: string): Resource {
  const headers = { 'content-type': 'text/plain', 'cache-control': 'public, max-age=600' };
  return { body: path.padEnd(20_000), headers };
}

/** Has all tabs fetch the same paths at once through their `cachedFetch`, and checks the bodies. */
export async function fetchInCrowd(
  tabs: readonly Tab[],
  origin: Origin,
  paths: readonly string[],
): Promise<{ requestsPerUrl: number; tookMs: number }> {
  const [startMs, formerCount] = [performance.now(), origin.requests.length];
  const urls = paths.map(path => new URL(path, origin.url).href);
  const fetchAll = (all: readonly string[]): Promise<unknown> =>
    Promise.all(
      all.map(async url => {
        const text = await (await window.cachedFetch(url)).text();
        if (text !== new URL(url).pathname.padEnd(20_000)) {
          throw new Error(`${url} has a wrong body`);
        }
      }),
    );
  await Promise.all(tabs.map(tab => tab.evaluate(fetchAll, urls)));
  const requestsPerUrl = (origin.requests.length - formerCount) / paths.length;
  return { requestsPerUrl, tookMs: performance.now() - startMs };
}
