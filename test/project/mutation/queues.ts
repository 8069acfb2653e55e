import { mutantsOf, type Area } from './mutant.ts';

/** What makes a message take effect exactly once, and the contract of services. (src/services/queues) */
export const queuesArea: Area = {
  name: 'queues',
  tests: [
    'test/services/queues/exactly-once.test.ts',
    'test/services/queues/order.test.ts',
    'test/services/queues/contract.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/queues/sending/store-segments.ts': {
      'queue-blind-send': {
        source: `if (before.last >= segment.number) return`,
        replacement: `if (false) return`,
        why: 'A sender that repeats its segment brings back messages that have been consumed.',
      },
    },
    'src/services/queues/consuming/rotation.ts': {
      'queue-senders-overtake': {
        source: `this.#takeFrom(this.#firstBefore(turn))`,
        replacement: `this.#takeFrom(turn)`,
        why: "A sender's message overtakes an earlier one of its key from another sender.",
      },
    },
    'src/services/queues/consuming/transact-runner.ts': {
      'queue-acknowledgement-in-own-commit': {
        source: `return this.#runHandlers(tx, plan.write(tx), run);`,
        replacement: `return Promise.resolve()
        .then(() => lane.settings.ring.transaction(own => this.#runHandlers(own, plan, run)))
        .then(() => plan.write(tx));`,
        why: 'A consumer that dies between the two commits leaves a message whose effect is stored.',
      },
    },
    'src/services/queues/consuming/tenure.ts': {
      'queue-no-stamp-check': {
        source: `await this.place.row.commit(this.#known, guarded, options);`,
        replacement: `await this.#settings.ring.transaction(async tx => {
      const { head, result } = await guarded(tx);
      return { isCommitted: true, head: this.place.row.put(tx, head), version: undefined, result };
    }, options);`,
        why: 'A consumer that was replaced commits a message that its successor has handled.',
      },
    },
    'src/services/queues/call.ts': {
      'queue-call-without-deadline': {
        source: `withTimeout(this.#ring.environment, this.options, QueueError, step)`,
        replacement: `step()`,
        why: 'A call that waits for the shape of its queue ignores its signal and its deadline.',
      },
    },
    'src/services/queues/consuming/queue-consumer.ts': {
      'queue-consumer-outlives-ring': {
        source: `this.#stop(true);\n        return this.stopped;`,
        replacement: ``,
        why: 'A consumer keeps its timers and listeners after its tab has left the ring.',
      },
    },
  }),
};
