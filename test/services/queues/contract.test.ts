import { queue, topic } from '../../../src/services/queues/index.ts';
import { partitionOf } from '../../../src/services/queues/rows.ts';
import { describeService } from '../../support/conformance/service-rules.ts';
import { drained, ignore } from './world.ts';

const holdsNothing = 'it has timers only while a call waits';

describeService('a queue', {
  open: ({ ring }) => queue(ring, 'jobs'),
  holdsNothing,
  hook: 'useQueue',
  write: jobs => jobs.send(1),
  read: async jobs => (await jobs.stats()).waiting,
  calls: jobs => ({
    ready: wait => jobs.ready(wait),
    send: wait => jobs.send(1, wait),
    stats: wait => jobs.stats(wait),
    pause: wait => jobs.pause(wait),
    resume: wait => jobs.resume(wait),
    purge: wait => jobs.purge(wait),
    delete: wait => jobs.delete(wait),
    list: wait => jobs.dead.list(wait),
    retry: wait => jobs.dead.retry('letter', wait),
    retryAll: wait => jobs.dead.retryAll(wait),
    setJob: wait => jobs.repeating.set('job', { cron: '@daily', body: 1, ...wait }),
    listJobs: wait => jobs.repeating.list(wait),
    removeJob: wait => jobs.repeating.remove('job', wait),
    discard: wait => jobs.dead.discard('letter', wait),
  }),
  immediate: ['in', 'transact', 'work'],
  misuse: jobs => jobs.send(1, { delayMs: -1 }),
});

describeService('a topic', {
  open: ({ ring }) => topic(ring, 'alerts'),
  holdsNothing,
  hook: { none: '`topic` returns the same object in every render' },
  write: alerts => alerts.subscribe('pager').then(() => alerts.publish('fire', 1)),
  read: alerts => alerts.subscriptions(),
  calls: alerts => ({
    publish: wait => alerts.publish('fire', 1, wait),
    subscribe: wait => alerts.subscribe('archive', wait),
    unsubscribe: wait => alerts.unsubscribe('pager', wait),
    subscriptions: wait => alerts.subscriptions(wait),
  }),
  immediate: ['in'],
  misuse: alerts => alerts.publish('', 1),
});

describeService('a consumer', {
  open: ({ ring }) => queue(ring, 'jobs').work(ignore),
  hook: 'useConsumer',
  write: (_, { ring, sim }) =>
    queue(ring, 'jobs')
      .send(1)
      .then(() => drained(sim, queue(ring, 'jobs'))),
  read: async (_, { ring }) => (await queue(ring, 'jobs').stats()).done,
  calls: () => ({}),
  immediate: ['stop', 'answer'],
  async failInBackground({ ring }, options) {
    await ring.partition(partitionOf('jobs', 0)).put('w/damaged', 7);
    queue(ring, 'jobs').work(ignore, options);
  },
  misuse: (_, { ring }) => queue(ring, 'jobs').work(() => 'another handler'),
});
