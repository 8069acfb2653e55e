import { mutantsOf, type Area } from './mutant.ts';

const mutants = mutantsOf({
  'src/core/peer/peer.ts': {
    'goes-on-after-goodbye': {
      source: `    this.#hasSaidGoodbye = true;`,
      replacement: `    void 0;`,
      why: 'Two that have said goodbye to each other both go on alone.',
    },
  },
  'src/core/replication/content/copy-server.ts': {
    'early-copy-of-an-active-cell': {
      source: `if (!known || (pull.wantsFrozen && !known.accepted)) continue;`,
      replacement: `if (!known) continue;`,
      why: 'The source votes for a write after its copy, and the new cell lacks that write.',
    },
  },
  'src/core/replication/content/copier.ts': {
    'early-copy-of-an-earlier-release': {
      source: `if (copy.wantsFrozen && !answer.isFrozen) return copy.onEnd();`,
      replacement: `void 0;`,
      why: 'An earlier release gives the copy of an active cell.',
    },
  },
  'src/core/replication/views/last-words.ts': {
    'ballot-below-those-of-the-goodbyes': {
      source: `higher(above, this.#notes.get(owner)?.promised ?? null)`,
      replacement: `null`,
      why: 'What one of those had accepted is taken for later than what was chosen.',
    },
    'goodbye-to-a-former-run-counts': {
      source: `const isForThisRun = to === this.#ring.self.incarnation;`,
      replacement: `const isForThisRun = to >= 0;`,
      why: 'The run that it was for has itself said goodbye since, and was believed.',
    },
    'goodbye-of-a-former-run-counts': {
      source: `const isOfLatest = incarnation >= (this.#met.get(peer) ?? Infinity);`,
      replacement: `const isOfLatest = this.#met.has(peer);`,
      why: 'The peer is back, and others count on it.',
    },
    'goodbye-not-needed': {
      source: `return known !== undefined && known <= epoch;`,
      replacement: `return known === undefined || known <= epoch;`,
      why: 'Either side of a cut goes on alone.',
    },
    'goodbye-with-a-newer-view-counts': {
      source: `return known !== undefined && known <= epoch;`,
      replacement: `return known !== undefined;`,
      why: 'Whoever said goodbye had chosen the next view alone.',
    },
    'too-few-are-left': {
      source: `const isEnough = replicas.length >= this.#placement.recoveryQuorum;`,
      replacement: `const isEnough = replicas.length > 0;`,
      why: 'Those who said goodbye are a majority when they come back.',
    },
    'stranger-goes-on-for-others': {
      source: ` || !view.owners.includes(self)) return null;`,
      replacement: `) return null;`,
      why: 'Those that own the cells say goodbye later without knowing what was chosen.',
    },
    'goodbye-while-the-other-is-remembered': {
      source: `if (!terms || this.#fading.has(peer)) return null;`,
      replacement: `if (!terms) return null;`,
      why: 'After a crash each goes by the last words of the other.',
    },
    'goodbye-remembered-for-ever': {
      source: `    this.#notes.delete(peer);
    this.#fading`,
      replacement: `    this.#fading`,
      why: 'The peer was back, and this one has said goodbye to it since.',
    },
    'goodbye-not-written': {
      source: `    this.#note({ peer, incarnation, lineage, epochs, promised });
    this.#keep(out);`,
      replacement: `    this.#note({ peer, incarnation, lineage, epochs, promised });`,
      why: 'Whoever is left is locked out after loading its page anew.',
    },
  },
  'src/core/replication/views/view-changer.ts': {
    'some-of-the-rest-accept': {
      source: `return remaining.replicas.every(replica => votes.has(replica));`,
      replacement: `return remaining.replicas.some(replica => votes.has(replica));`,
      why: 'The others are a majority with whoever comes back, and know of nothing.',
    },
    'told-before-it-is-written': {
      source: `    this.#parts.whenKept(() => {
      const written`,
      replacement: `    [0].forEach(() => {
      const written`,
      why: 'After a crash the peer says goodbye without knowing of the view.',
    },
  },
});

/** Who is left goes on. */
export const lastWordsArea: Area = {
  name: 'last-words',
  tests: ['test/core/replication/views/last-words.test.ts', 'test/core/peer/goodbye.test.ts'],
  mutants,
};
