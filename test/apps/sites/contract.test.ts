import { openSites } from '../../../src/apps/sites/index.ts';
import { openFiles } from '../../../src/services/files/index.ts';
import { describeService } from '../../support/conformance/service-rules.ts';

describeService('sites', {
  open: async ({ ring }) => openSites(await openFiles(ring)),
  holdsNothing: 'each observation has its own unsubscribe function',
  hook: 'useSites',
  write: sites => sites.publish('a', { 'index.html': 'text' }),
  read: sites => sites.versions('a'),
  calls: sites => ({
    publish: wait => sites.publish('b', { 'index.html': 'text' }, wait),
    versions: wait => sites.versions('a', wait),
    rollback: wait => sites.rollback('a', undefined, wait),
    remove: wait => sites.remove('a', wait),
    list: wait => sites.list(wait),
    visit: wait => sites.visit('a', wait),
  }),
  immediate: [],
  listeners: sites => ({ observe: listener => sites.observe('a', listener) }),
  async failInBackground({ ring }, options) {
    await ring.put('sites/site/a', 'no record');
    openSites(await openFiles(ring), options).observe('a', () => {});
  },
  misuse: sites => sites.visit(''),
});
