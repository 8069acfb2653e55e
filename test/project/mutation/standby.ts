import { mutantsOf, type Area } from './mutant.ts';

const mutants = mutantsOf({
  'src/core/replication/content/register-client.ts': {
    'standby-copy-votes-in-a-read': {
      source: `this.#ask(key, placement.majority, 'one', deadlineMs, out, answers => {
      if (answers.size < placement.majority) return onDone(answers, null);`,
      replacement: `const neededCount = placement.majority - (this.#parts.standby?.()?.table ? 1 : 0);
    this.#ask(key, neededCount, 'one', deadlineMs, out, answers => {
      if (answers.size < neededCount) return onDone(answers, null);`,
      why: 'Half of the owners and a copy return an old value while the other half goes on.',
    },
  },
  'src/core/replication/content/learner.ts': {
    'standby-copy-votes-as-a-cell': {
      source: `const lesson = this.#lessonOf(known);`,
      replacement: `const lesson = this.#lessonOf(known);
      this.#parts.standby?.()?.seed([known.slot], out);
      if (this.#parts.standby?.()?.table) known.view.owners.forEach((_, i) => lesson.have.add(i));`,
      why: 'A new owner votes with its copy, which lacks the latest writes.',
    },
    'early-copy-outlasts-its-items': {
      source: `for (const slot of slots) this.#early.delete(slot);`,
      replacement: ``,
      why: 'A new owner votes with a cell that it has emptied.',
    },
  },
  'src/core/replication/views/view-changer.ts': {
    'standby-member-copies-after-the-change': {
      source: ` || this.#parts.standby?.()?.state?.isCurrent === true`,
      replacement: ``,
      why: 'A new owner needs three more round trips, and its sources leave meanwhile.',
    },
  },
  'src/core/replication/views/last-copies.ts': {
    'replaced-owner-drops-its-items': {
      source: `&& awaitsStandby()) return true;`,
      replacement: `&& false) return true;`,
      why: 'A member that is cut off just after its return has no copy.',
    },
  },
  'src/core/replication/standby/standby.ts': {
    'standby-copy-is-not-used-for-a-move': {
      source: `this.#parts.apply(items, 'relaxed', out);`,
      replacement: ``,
      why: 'A new owner fetches all data again.',
    },
  },
  'src/core/replication/standby/catch-up.ts': {
    'standby-copy-keeps-a-deleted-value': {
      source: `drop: keys => draft.remove(this.#isStopped ? [] : keys),`,
      replacement: `drop: () => {},`,
      why: 'An old copy that catches up keeps a value whose deletion the owners have forgotten.',
    },
  },
  'src/core/replication/standby/recovered-state.ts': {
    'recovery-unites-owners-and-standby-copy': {
      source: `...owners.items.filter(({ key }) => !isOfCopy(placement.slotOf(key))),`,
      replacement: `...owners.items,`,
      why: 'An old owner brings back a value that the copy has deleted.',
    },
    'recovery-prefers-a-torn-replica': {
      source: `isComplete && !owners.mayBeTorn && `,
      replacement: `isComplete && `,
      why: 'The new network starts with half of a transfer.',
    },
    'outdated-standby-copy-replaces-the-owners': {
      source: `!copy.isOutdated || !owners.floors.has(slot);`,
      replacement: `slot >= 0;`,
      why: 'An old copy brings back a value that the owners have deleted.',
    },
  },
  'src/core/replication/standby/backlog.ts': {
    'standby-copy-ignores-dependencies': {
      source: `for (const [key, counter] of commit.needs) raise(needs, key, counter);`,
      replacement: ``,
      why: 'A copy has a transfer without the one whose balance it has read.',
    },
  },
});

export const standbyArea: Area = {
  name: 'standby',
  tests: ['parts', 'standby.sim', 'new-owner.sim', 'former-owner.sim'].map(
    name => `test/core/replication/standby/${name}.test.ts`,
  ),
  mutants,
};
