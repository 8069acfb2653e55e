import { manage } from '../../../src/services/management/index.ts';
import { objects } from '../../../src/services/objects/index.ts';
import { describeService, type Context } from '../../support/conformance/service-rules.ts';
import { Counter } from '../objects/classes.ts';
import { Knob } from './knob.ts';

const DESCRIPTION = { name: 'a', parts: { counter: { class: Counter } } };
const managerOf = ({ ring }: Context) => manage(ring);
const PART = { holdsNothing: 'it is a part of its manager', hook: 'useManager' } as const;

describeService('a manager', {
  open: managerOf,
  hook: 'useManager',
  async write(manager, { sim }) {
    const remove = new Knob().add(manager, { scope: 'ring', everyMs: 100 });
    await sim.sleep(3_000);
    remove();
    await sim.sleep(500);
  },
  read: manager => manager.journal(),
  calls: manager => ({
    journal: wait => manager.journal(wait),
    deploy: wait => manager.deploy(DESCRIPTION, wait),
  }),
  immediate: ['loop', 'commandLoop', 'goalOf', 'loops'],
  listeners: manager => ({
    observe: listener => manager.observe(listener),
    watch: listener => manager.watch(listener),
    on: listener => manager.on('decision', listener),
    onDecision: listener => manager.onDecision(listener),
    query: listener => manager.query('SELECT count(*) FROM tabs', listener),
  }),
  failInBackground({ ring }, options) {
    const attributes = () => ({ long: 'x'.repeat(300) });
    manage(ring, { attributes, ...options });
  },
  misuse: manager => manager.on('other' as never, () => {}),
});

describeService('a policy', {
  ...PART,
  open: context => manage(context.ring, { builtIns: false }).policy,
  write: policy => policy.update({ mine: { after: policy.version } }),
  read: policy => policy.history(),
  calls: policy => ({
    update: wait => policy.update({}, wait),
    replace: wait => policy.replace({}, wait),
    history: wait => policy.history(wait),
  }),
  immediate: [],
  listeners: policy => ({ observe: listener => policy.observe(listener) }),
  misuse: policy => policy.observe(null as never),
});

describeService('the cache of a manager', {
  ...PART,
  open: context => managerOf(context).cache,
  write: (_, { ring, sim }) => ring.put('key', sim.nowMs),
  read: cache => cache.get('key', { staleMsMax: 0 }),
  calls: cache => ({ get: wait => cache.get('key', { staleMsMax: 0, ...wait }) }),
  immediate: ['strategyOf'],
  misuse: cache => cache.get('key', { staleMsMax: -1 }),
});

describeService('a deployment', {
  ...PART,
  open: context => managerOf(context).deploy(DESCRIPTION),
  write: async (deployment, { ring }) => objects(ring).delete(await deployment.part('counter')),
  read: deployment => deployment.faults(),
  calls: deployment => ({
    part: wait => deployment.part('counter', 0, wait),
    faults: wait => deployment.faults(wait),
    remove: wait => deployment.remove(wait),
  }),
  immediate: [],
  misuse: deployment => deployment.part('other'),
});
