import { mutantsOf, type Area } from './mutant.ts';

const votes = mutantsOf({
  'src/core/transaction/former/tally.ts': {
    'former-decided-by-one': {
      source: `if (alike.length >= majorityOf(this.#plan)) return`,
      replacement: `if (alike.length >= 1) return`,
      why: 'Whoever takes over knows nothing of it, and decides otherwise.',
    },
    'former-votes-added-up': {
      source: `const found = outcomeOf(this.#id, this.#plan, votes);`,
      replacement: `const all = new Map();
      for (const told of [votes, ...this.#told.values()]) {
        for (const [item, cast] of told) all.set(item, new Map([...(all.get(item) ?? []), ...cast]));
      }
      const found = outcomeOf(this.#id, this.#plan, all);`,
      why: 'A majority may know of no vote that most of them have: whoever takes over decides otherwise.',
    },
  },
  'src/core/transaction/tally.ts': {
    'former-blind-write-after-the-highest': {
      source: `for (const entry of counts) if (entry[1] > most[1]) most = entry;`,
      replacement: `for (const [counter, n] of counts) most = [Math.max(most[0], counter), most[1] + n];`,
      why: 'Replicas that do not agree on what there is get one version twice.',
    },
  },
});

const leaders = mutantsOf({
  'src/core/transaction/former/leader.ts': {
    'former-votes-ignored': {
      source: `counter: best.get(\`\${item} \${replica}\`)?.counter ?? null,`,
      replacement: `counter: null,`,
      why: 'What the earlier release has called committed is aborted.',
    },
    'former-lowest-ballot-heeded': {
      source: `if (!known || compareBallots(ballot, known.ballot) > 0) best.set`,
      replacement: `if (!known || compareBallots(ballot, known.ballot) < 0) best.set`,
      why: 'A leader undoes what the one before has decided.',
    },
  },
  'src/core/transaction/transactions.ts': {
    'former-led-by-the-new-rules': {
      source: `const hasHome = plan.home !== undefined;`,
      replacement: `const hasHome = true;`,
      why: 'The votes that were accepted are never asked for.',
    },
  },
  'src/core/transaction/former/replicated-manager.ts': {
    'former-lower-ballot-accepted': {
      source: `if (known.outcome || compareBallots(ballot, known.promised) < 0) return known;`,
      replacement: `if (known.outcome) return known;`,
      why: 'Two leaders decide differently.',
    },
    'former-promises-forgotten': {
      source: `if (!this.#isForgetful || this.#cases.has(textOf(id))) return true;`,
      replacement: `if (id.counter > 0) return true;`,
      why: 'After its record is lost it accepts what it has promised a leader to refuse.',
    },
    'former-end-asked-of-the-manager-only': {
      source: `if (any) post.askByName(any.peer, message, config.requestTimeoutMs, onAnswer);`,
      replacement: ``,
      why: 'What a manager that is gone for good has told others stays open with whoever was not told.',
    },
  },
});

const proofs = mutantsOf({
  'src/core/transaction/former/fence.ts': {
    'former-ended-without-proof': {
      source: `ignorant.size > placement.degree - placement.majority;`,
      replacement: `ignorant.size > 0;`,
      why: 'One cell that missed the vote is taken for a majority.',
    },
    'former-abort-not-believed': {
      source: `if (isAborted || (isProven && isWitnessed)) return onEnd('aborted');`,
      replacement: `if (isProven && isWitnessed) return onEnd('aborted');`,
      why: 'Where the managers have left for good, locks stay for ever.',
    },
    'former-proof-against-who-has-applied-it': {
      source: `    committed ??= answer.committed ?? null;`,
      replacement: ``,
      why: 'A majority of new owners proves that a transaction was aborted which the old ones have applied.',
    },
  },
});

const runs = mutantsOf({
  'src/core/transaction/transactions.ts': {
    'former-run-not-given-up': {
      source: `    if (!outcome && this.#ledger.isFormer(id)) this.#takeOver(id, plan);
`,
      replacement: ``,
      why: 'Owners leave a transaction to a manager that has come back, and has forgotten it.',
    },
  },
  'src/core/peer/holdings.ts': {
    'former-run-not-noticed': {
      source: `      transactions.onLinkUp(peer, incarnation);
      keeper.onLinkUp(peer, incarnation, out);`,
      replacement: `      keeper.onLinkUp(peer, incarnation, out);`,
      why: 'After all have come back, locks stay as if their managers had only been slow.',
    },
  },
  'src/core/transaction/participant.ts': {
    'former-time-in-the-store-measured': {
      source: `    if (part.outcome || !part.isVoted || isLarge(part.plan)) return;
    const tookMs = out.now - part.sinceMs;
    this.#parts.usual.measure(Math.min(tookMs, this.#parts.config.orphanMs));`,
      replacement: `    if (!part.outcome) this.#parts.usual.measure(out.now - part.sinceMs);`,
      why: 'Commits seem to take as long as the page is open, and nobody looks after old locks any more.',
    },
  },
});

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
