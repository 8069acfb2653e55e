import type { Files } from '../../services/files/index.ts';
import { invalid, SitesError } from './errors.ts';
import { checkName } from './paths.ts';
import { Publisher } from './publisher.ts';
import { readIndex } from './site-index.ts';
import { keyOf, NAMES_KEY, recordOf, versionOf, type SiteRecord } from './site-record.ts';
import type { Sites } from './types.ts';
import { openVisit } from './visit.ts';

/** Gives access to the sites of a network. It holds nothing that must be closed. */
export function openSites(files: Files): Sites {
  if (typeof files?.add !== 'function') throw invalid('openSites expects the result of openFiles');
  const { ring } = files;
  const publisherOf = (name: string): Publisher => new Publisher(files, checkName(name));
  const read = async (name: string, signal?: AbortSignal): Promise<SiteRecord> =>
    recordOf(name, await ring.get(keyOf(checkName(name)), signal ? { signal } : {}));
  return {
    publish: async (name, folder, options = {}) => publisherOf(name).publish(folder, options),
    rollback: async (name, versionId) => publisherOf(name).rollback(versionId),
    remove: async name => publisherOf(name).remove(),
    async versions(name) {
      const { versions, current } = await read(name);
      return versions.map(each => versionOf(each, current));
    },
    async list() {
      const names = await ring.set(NAMES_KEY).values();
      return names.filter(name => typeof name === 'string').sort();
    },
    async visit(name, { signal } = {}) {
      const { versions, current } = await read(name, signal);
      const publication = versions.find(({ id }) => id === current);
      if (!publication) throw new SitesError('not-found', `the site "${name}" is not published`);
      const index = await readIndex(files, publication.index, signal);
      return openVisit(files, versionOf(publication, current), index);
    },
    observe(name, listener) {
      let last: string | null | undefined;
      return ring.observe(keyOf(checkName(name)), value => {
        const { current } = recordOf(name, value);
        if (current !== last) listener((last = current));
      });
    },
  };
}
