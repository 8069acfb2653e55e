import { openGrants, type Grants } from '../../../src/apps/grants/index.ts';
import { describeService, type Wait } from '../../support/conformance/service-rules.ts';

const [OTHER, EXPIRES] = ['x'.repeat(43), 1e13];

const issue = (grants: Grants, wait?: Wait) =>
  grants.issue({ to: OTHER, resource: grants.key, actions: ['read'], expires: EXPIRES }, wait);

describeService('grants', {
  open: ({ ring }) => openGrants(ring),
  reopens: 'in release 849a641, `close` only stops the background work',
  hook: 'useGrants',
  write: grants => issue(grants),
  read: async grants => [grants.key, await grants.list(OTHER)],
  calls: grants => ({
    issue: wait => issue(grants, wait),
    revoke: async wait => grants.revoke(await issue(grants, wait), wait),
    list: wait => grants.list(OTHER, wait),
    prune: wait => grants.prune(wait),
    async check(wait) {
      const decision = await grants.check(OTHER, 'read', grants.key, wait);
      if (decision.status === 'unknown') throw decision.cause;
    },
  }),
  immediate: ['prove', 'identify', 'guard'],
  misuse: grants => grants.list('no key'),
});
