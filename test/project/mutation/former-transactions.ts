import type { Area, Mutant } from './mutant.ts';

const votes: readonly Mutant[] = [
  {
    name: 'former-decided-by-one',
    file: 'src/core/transaction/former/tally.ts',
    source: `if (alike.length >= majorityOf(this.#plan)) return`,
    replacement: `if (alike.length >= 1) return`,
    why: 'Whoever takes over knows nothing of it, and decides otherwise.',
  },
  {
    name: 'former-votes-added-up',
    file: 'src/core/transaction/former/tally.ts',
    source: `const found = outcomeOf(this.#id, this.#plan, votes);`,
    replacement: `const all = new Map();
      for (const told of [votes, ...this.#told.values()]) {
        for (const [item, cast] of told) all.set(item, new Map([...(all.get(item) ?? []), ...cast]));
      }
      const found = outcomeOf(this.#id, this.#plan, all);`,
    why: 'A majority may know of no vote that most of them have: whoever takes over decides otherwise.',
  },
  {
    name: 'former-blind-write-after-the-highest',
    file: 'src/core/transaction/former/tally.ts',
    source: `for (const entry of counts) if (entry[1] > most[1]) most = entry;`,
    replacement: `for (const [counter, n] of counts) most = [Math.max(most[0], counter), most[1] + n];`,
    why: 'Replicas that do not agree on what there is get one version twice.',
  },
];

const leaders: readonly Mutant[] = [
  {
    name: 'former-votes-ignored',
    file: 'src/core/transaction/former/leader.ts',
    source: `counter: best.get(\`\${item} \${replica}\`)?.counter ?? null,`,
    replacement: `counter: null,`,
    why: 'What the earlier release has called committed is aborted.',
  },
  {
    name: 'former-lowest-ballot-heeded',
    file: 'src/core/transaction/former/leader.ts',
    source: `if (!known || compareBallots(ballot, known.ballot) > 0) best.set`,
    replacement: `if (!known || compareBallots(ballot, known.ballot) < 0) best.set`,
    why: 'A leader undoes what the one before has decided.',
  },
  {
    name: 'former-led-by-the-new-rules',
    file: 'src/core/transaction/transactions.ts',
    source: `if (plan.home !== undefined) return this.#lead(id, plan);`,
    replacement: `return this.#lead(id, plan);`,
    why: 'The votes that were accepted are never asked for.',
  },
  {
    name: 'former-lower-ballot-accepted',
    file: 'src/core/transaction/former/replicated-manager.ts',
    source: `if (known.outcome || compareBallots(ballot, known.promised) < 0) return known;`,
    replacement: `if (known.outcome) return known;`,
    why: 'Two leaders decide differently.',
  },
  {
    name: 'former-promises-forgotten',
    file: 'src/core/transaction/former/replicated-manager.ts',
    source: `if (!this.#isForgetful || this.#cases.has(textOf(id))) return true;`,
    replacement: `if (id.counter > 0) return true;`,
    why: 'After its record is lost it accepts what it has promised a leader to refuse.',
  },
  {
    name: 'former-end-asked-of-the-manager-only',
    file: 'src/core/transaction/former/replicated-manager.ts',
    source: `if (any) post.askByName(any.peer, message, config.requestTimeoutMs, onAnswer);`,
    replacement: ``,
    why: 'What a manager that is gone for good has told others stays open with whoever was not told.',
  },
];

const proofs: readonly Mutant[] = [
  {
    name: 'former-ended-without-proof',
    file: 'src/core/transaction/former/fence.ts',
    source: `ignorant.size > placement.degree - placement.majority;`,
    replacement: `ignorant.size > 0;`,
    why: 'One cell that missed the vote is taken for a majority.',
  },
  {
    name: 'former-abort-not-believed',
    file: 'src/core/transaction/former/fence.ts',
    source: `if (isAborted || (isProven && isWitnessed)) return onEnd('aborted');`,
    replacement: `if (isProven && isWitnessed) return onEnd('aborted');`,
    why: 'Where the managers have left for good, locks stay for ever.',
  },
  {
    name: 'former-proof-against-who-has-applied-it',
    file: 'src/core/transaction/former/fence.ts',
    source: `    committed ??= answer.committed ?? null;`,
    replacement: ``,
    why: 'A majority of new owners proves that a transaction was aborted which the old ones have applied.',
  },
];

const runs: readonly Mutant[] = [
  {
    name: 'former-run-not-given-up',
    file: 'src/core/transaction/transactions.ts',
    source: `    if (!outcome && this.#ledger.isFormer(id)) this.#lead(id, plan);
`,
    replacement: ``,
    why: 'Owners leave a transaction to a manager that has come back, and has forgotten it.',
  },
  {
    name: 'former-run-not-noticed',
    file: 'src/core/peer/holdings.ts',
    source: `      transactions.onLinkUp(peer, incarnation);
      keeper.onLinkUp(peer, incarnation, out);`,
    replacement: `      keeper.onLinkUp(peer, incarnation, out);`,
    why: 'After all have come back, locks stay as if their managers had only been slow.',
  },
  {
    name: 'former-time-in-the-store-measured',
    file: 'src/core/transaction/participant.ts',
    source: `      const tookMs = out.now - part.sinceMs;
      this.#parts.usual.measure(Math.min(tookMs, this.#parts.config.orphanMs));
    }`,
    replacement: `    }
    if (part && !part.outcome) this.#parts.usual.measure(out.now - part.sinceMs);`,
    why: 'Commits seem to take as long as the page is open, and nobody looks after old locks any more.',
  },
];

/** What an earlier release, or an earlier run, has left open. */
export const formerTransactionsArea: Area = {
  name: 'former',
  tests: [
    'test/core/transaction/former/tally.test.ts',
    'test/core/transaction/former/leader.test.ts',
    'test/core/transaction/former/replicated-manager.test.ts',
    'test/core/transaction/former/fence.test.ts',
    'test/core/transaction/orphans.test.ts',
    'test/core/transaction/former/stores.sim.test.ts',
  ],
  mutants: [...votes, ...leaders, ...proofs, ...runs],
};
