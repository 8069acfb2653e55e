import { mutantsOf, type Area } from './mutant.ts';

const LINKS = 'src/services/links';

/** The invariants of the class `Links`. */
export const myGroupsArea: Area = {
  name: 'my-groups',
  tests: ['test/services/links/invariants.test.ts'],
  mutants: mutantsOf({
    [`${LINKS}/links.ts`]: {
      'list-ends-a-secret-for-any-error': {
        source: `return code === 'secret-unknown' ? 'refused' : null;`,
        replacement: `return 'ended';`,
        why: 'A timeout ends a link that still works.',
      },
      'list-stores-a-secret-after-its-change': {
        source: `withEntry(list, id, { secrets, tickets: [this.#newTicket()] })`,
        replacement: `withEntry(list, id, { tickets: [this.#newTicket()] })`,
        why: 'A crash during a change loses the only working link.',
      },
      'list-pairs-without-asking': {
        source: `if (answer !== true) return false;`,
        replacement: `void answer;`,
        why: "A stranger's link takes all groups by being opened.",
      },
      'list-erases-unsent-edits': {
        source: `await this.#data.erase(entry, false);`,
        replacement: `await this.#data.erase(entry, true);`,
        why: 'Leaving on one device discards the edits of another.',
      },
    },
    [`${LINKS}/personal-vault.ts`]: {
      'list-outlasts-a-logout': {
        source: `    this.#sameAs(start);\n    this.#store.persist`,
        replacement: `    this.#store.persist`,
        why: 'An exchange of another tab brings a forgotten list back.',
      },
      'list-keeps-a-former-code-alive': {
        source: `await this.#end(former, { isWanted: false });`,
        replacement: `this.#drop(former.pairing?.code ?? '', { isWanted: false });`,
        why: 'Unpairing misses the code that a lost phone has.',
      },
      'list-lets-an-ended-code-return': {
        source: `await this.#visit(code, true, ring => ring.deleteVault()).catch(unlessDeleted);`,
        replacement: ``,
        why: 'After a restore of the server, a lost phone gets new links.',
      },
    },
  }),
};
