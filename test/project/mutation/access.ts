import { mutantsOf, type Area } from './mutant.ts';

/** What keeps a client within its rights. (src/services/access) */
export const accessArea: Area = {
  name: 'access',
  tests: [
    'test/services/access/handshake.test.ts',
    'test/services/access/rules.test.ts',
    'test/services/access/people.test.ts',
    'test/services/access/recovery.test.ts',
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
    'src/services/collections/local/offline/batch.ts': {
      'gateway-no-counter': {
        source: `receipts.verdictOf(action, doubted) !== 'open'`,
        replacement: `false`,
        why: 'A write that two gateways get runs twice.',
      },
    },
    'src/services/access/gateway/admissions.ts': {
      'invitation-outlives-issuer': {
        source: `if (device === null) return true;`,
        replacement: `return true;`,
        why: 'A removed admin comes back with an invitation from before the removal.',
      },
    },
    'src/services/access/gateway/authority.ts': {
      'serving-after-restore': {
        source: `[...records.keys()].every(id => recoveries.includes(id))`,
        replacement: `true`,
        why: 'A restore brings back a removed person, and gateways serve that person.',
      },
    },
  }),
};
