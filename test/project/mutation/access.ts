import { mutantsOf, type Area } from './mutant.ts';

/** What keeps a client within its rights. (src/services/access) */
export const accessArea: Area = {
  name: 'access',
  tests: [
    'test/services/access/handshake.test.ts',
    'test/services/access/rules.test.ts',
    'test/services/access/people.test.ts',
    'test/services/access/recovery.test.ts',
    'test/services/access/progress.test.ts',
    'test/services/access/coming-and-going.test.ts',
    'test/services/access/device-receipts.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/access/protocol/proof.ts': {
      'proof-without-channel': {
        source: `gatewayNonce, binding]`,
        replacement: `gatewayNonce]`,
        why: 'A relay between a client and a gateway takes over the link after the handshake.',
      },
    },
    'src/services/access/gateway/reads.ts': {
      'row-outside-scope': {
        source: `rows.filter(row => isInScope(row, this.#scope))`,
        replacement: `[...rows]`,
        why: "A client reads another person's row by its key.",
      },
    },
    'src/services/collections/local/offline/outbox/batch.ts': {
      'gateway-no-counter': {
        source: `receipts.verdictOf(action, doubted) !== 'open'`,
        replacement: `false`,
        why: 'A write that two gateways get runs twice.',
      },
      'batch-never-shrinks': {
        source: `++attemptCount > WHOLE_ATTEMPT_COUNT`,
        replacement: `false`,
        why: 'A batch that keeps conflicting blocks its outbox.',
      },
      'slow-batch-runs-on': {
        source: `clock.now() > endMs || `,
        replacement: ``,
        why: 'A batch of slow actions runs until its timeout, and commits nothing.',
      },
    },
    'src/services/collections/local/offline/outbox/sender.ts': {
      'lost-batch-stays-large': {
        source: `this.#countMax = 1;`,
        replacement: ``,
        why: 'A line that breaks now and then never carries the batch.',
      },
    },
    'src/services/access/gateway/device-receipts.ts': {
      'dropped-receipt-leaves-no-mark': {
        source: `highest([forgotten, ...marks.slice(0, -DROPPED_COUNT_MAX)])`,
        replacement: `forgotten`,
        why: 'A write commits twice because its receipt was dropped.',
      },
    },
    'src/services/access/gateway/registry.ts': {
      'removal-counts-as-sign-out': {
        source: `const hasSignedOut = id === actor?.device;`,
        replacement: `const hasSignedOut = true;`,
        why: 'The thief of a removed device comes back with a link that it has issued.',
      },
    },
    'src/services/access/gateway/records.ts': {
      'invitation-outlives-issuer': {
        source: `if (device === null) return true;`,
        replacement: `return true;`,
        why: 'A removed admin comes back with an invitation from before the removal.',
      },
    },
    'src/services/access/gateway/authority.ts': {
      'admission-unheard': {
        source: ` || a.gains.revision > b.gains.revision`,
        replacement: ``,
        why: 'A device stays a visitor after its admission.',
      },
      'serving-after-restore': {
        source: `[...records.keys()].every(id => recoveries.includes(id))`,
        replacement: `true`,
        why: 'A restore brings back a removed person, and gateways serve that person.',
      },
    },
  }),
};
