import { guarded, reporterOf } from '../../kit/listeners.ts';
import { reportOutsideWrite } from '../../kit/transactions.ts';
import { withDeadline, type Wait, type WaitOptions } from '../../kit/waiting.ts';
import { trackWrite } from '../../kit/writes.ts';
import type { Files } from '../../services/files/index.ts';
import { checks, SitesError } from './errors.ts';
import { checkName } from './paths.ts';
import { Publisher } from './publisher.ts';
import { readIndex } from './site-index.ts';
import { keyOf, NAMES_KEY, recordOf, versionOf, type SiteRecord } from './site-record.ts';
import type { Sites, SitesOptions } from './types.ts';
import { openVisit } from './visit.ts';

/** Gives access to the sites of a network. It holds nothing that must be closed. */
export function openSites(files: Files, { onError }: SitesOptions = {}): Sites {
  const { ring } = checks.files(files);
  checks.optional('function', { onError });
  const reporter = reporterOf(ring.environment, onError);
  const call = async <T>(options: WaitOptions = {}, work: (wait: Wait) => Promise<T>): Promise<T> =>
    withDeadline(ring.environment, checks.wait(options), SitesError, work);
  const write: typeof call = (options, work) => trackWrite(files, call(options, work));
  const publisherOf = (name: string, wait: Wait): Publisher => {
    reportOutsideWrite('change of a site');
    return new Publisher(files, checkName(name), wait, reporter);
  };
  const read = async (name: string, wait: Wait): Promise<SiteRecord> =>
    recordOf(name, await ring.get(keyOf(checkName(name)), wait));
  return {
    publish: (name, folder, options) =>
      write(options, wait => publisherOf(name, wait).publish(folder, options ?? {})),
    rollback: (name, id, options) => write(options, wait => publisherOf(name, wait).rollback(id)),
    remove: (name, options) => write(options, wait => publisherOf(name, wait).remove()),
    async versions(name, options) {
      const { versions, current } = await call(options, wait => read(name, wait));
      return versions.map(each => versionOf(each, current));
    },
    async list(options) {
      const names = await call(options, wait => ring.set(NAMES_KEY).values(wait));
      return names.filter(name => typeof name === 'string').sort();
    },
    visit: (name, options) =>
      call(options, async wait => {
        const { versions, current } = await read(name, wait);
        const publication = versions.find(({ id }) => id === current);
        if (!publication) throw new SitesError('not-found', `the site "${name}" is not published`);
        const index = await readIndex(files, publication.index, wait);
        return openVisit(files, versionOf(publication, current), index);
      }),
    observe(name, listener) {
      let last: string | null | undefined;
      const observer = guarded(reporter, (value: unknown) => {
        const { current } = recordOf(name, value);
        if (current === last) return;

        last = current;
        listener(current);
      });
      return ring.observe(keyOf(checkName(name)), observer);
    },
  };
}
