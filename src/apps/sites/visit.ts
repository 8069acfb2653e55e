import { withTimeout } from '../../kit/waiting.ts';
import type { Files } from '../../services/files/index.ts';
import {
  fileAnswer,
  textAnswer,
  type Answer,
  type RelayedRequest,
} from '../../services/files/worker/index.ts';
import { checks, SitesError } from './errors.ts';
import { pathOfUrl } from './paths.ts';
import type { SiteIndex } from './site-index.ts';
import type { SiteVersion, Visit } from './types.ts';

const HEADERS = {
  'x-content-type-options': 'nosniff',
  // Two sites are subdomains of one host, and must not join by `document.domain`.
  'origin-agent-cluster': '?1',
  // A browser keeps images in memory for as long as it may, which could outlast the version.
  'cache-control': 'no-store',
};

/** A visit reads the files of its index, and no others, whatever the request says. */
export function openVisit(files: Files, version: SiteVersion, index: SiteIndex): Visit {
  async function answer(request: RelayedRequest, signal: AbortSignal): Promise<Answer> {
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      return textAnswer(405, 'A site answers only GET and HEAD.');
    }
    const url = new URL(request.url);
    const path = pathOfUrl(url.pathname);
    const found = path === null ? undefined : index.get(path);
    if (!found && path !== null && index.has(`${path}/index.html`)) {
      url.pathname += '/';
      return { status: 302, headers: { location: url.href }, body: null };
    }
    const file = found ?? index.get('404.html');
    if (!file) return textAnswer(404, 'This site has no such page.');
    const served = { id: file.id, headers: { ...HEADERS, 'content-type': file.type } };
    const result = await fileAnswer(
      files,
      served,
      found ? request : { ...request, range: null },
      signal,
    );
    return !found && result.status === 200 ? { ...result, status: 404 } : result;
  }

  return {
    version,
    answer,
    async fetch(path, options = {}) {
      // The caller's signal also ends the body, after the call has resolved.
      const { signal = new AbortController().signal } = checks.wait(options);
      const url = `https://site.invalid/${path.replace(/^\//, '')}`;
      const request = { url, method: 'GET', destination: '', integrity: '', range: null };
      const { body, ...head } = await withTimeout(files.ring.environment, options, SitesError, () =>
        answer(request, signal),
      );
      return new Response(body?.(0), head);
    },
  };
}
