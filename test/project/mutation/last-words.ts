import type { Area, Mutant } from './mutant.ts';

const mutants: readonly Mutant[] = [
  {
    name: 'goes-on-after-goodbye',
    file: 'src/core/peer/peer.ts',
    source: `    this.#hasSaidGoodbye = true;`,
    replacement: `    void 0;`,
    why: 'Two that have said goodbye to each other both go on alone.',
  },
  {
    name: 'goodbye-to-a-former-run-counts',
    file: 'src/core/replication/views/last-words.ts',
    source: `const isForThisRun = to === this.#ring.self.incarnation;`,
    replacement: `const isForThisRun = to >= 0;`,
    why: 'The run that it was for has itself said goodbye since, and was believed.',
  },
  {
    name: 'goodbye-of-a-former-run-counts',
    file: 'src/core/replication/views/last-words.ts',
    source: `const isOfLatest = incarnation >= (this.#met.get(peer) ?? Infinity);`,
    replacement: `const isOfLatest = this.#met.has(peer);`,
    why: 'The peer is back, and others count on it.',
  },
  {
    name: 'goodbye-not-needed',
    file: 'src/core/replication/views/last-words.ts',
    source: `return known !== undefined && known <= epoch;`,
    replacement: `return known === undefined || known <= epoch;`,
    why: 'Either side of a cut goes on alone.',
  },
  {
    name: 'goodbye-with-a-newer-view-counts',
    file: 'src/core/replication/views/last-words.ts',
    source: `return known !== undefined && known <= epoch;`,
    replacement: `return known !== undefined;`,
    why: 'Whoever said goodbye had chosen the next view alone.',
  },
  {
    name: 'too-few-are-left',
    file: 'src/core/replication/views/last-words.ts',
    source: `const isEnough = replicas.length >= this.#placement.recoveryQuorum;`,
    replacement: `const isEnough = replicas.length > 0;`,
    why: 'Those who said goodbye are a majority when they come back.',
  },
  {
    name: 'some-of-the-rest-accept',
    file: 'src/core/replication/views/view-changer.ts',
    source: `return remaining.replicas.every(replica => votes.has(replica));`,
    replacement: `return remaining.replicas.some(replica => votes.has(replica));`,
    why: 'The others are a majority with whoever comes back, and know of nothing.',
  },
  {
    name: 'stranger-goes-on-for-others',
    file: 'src/core/replication/views/last-words.ts',
    source: ` || !view.owners.includes(self)) return null;`,
    replacement: `) return null;`,
    why: 'Those that own the cells say goodbye later without knowing what was chosen.',
  },
  {
    name: 'ballot-below-those-of-the-goodbyes',
    file: 'src/core/replication/views/view-changer.ts',
    source: `if (!remaining || compareBallots(ballot, remaining.above) <= 0) return false;`,
    replacement: `if (!remaining) return false;`,
    why: 'What one of those had accepted is taken for later than what was chosen.',
  },
  {
    name: 'told-before-it-is-written',
    file: 'src/core/replication/views/view-changer.ts',
    source: `    this.#parts.whenKept(() => {
      const kept`,
    replacement: `    [0].forEach(() => {
      const kept`,
    why: 'After a crash the peer says goodbye without knowing of the view.',
  },
  {
    name: 'goodbye-while-the-other-is-remembered',
    file: 'src/core/replication/views/last-words.ts',
    source: `if (!terms || this.#fading.has(peer)) return null;`,
    replacement: `if (!terms) return null;`,
    why: 'After a crash each goes by the last words of the other.',
  },
  {
    name: 'goodbye-remembered-for-ever',
    file: 'src/core/replication/views/last-words.ts',
    source: `    this.#notes.delete(peer);
    this.#fading`,
    replacement: `    this.#fading`,
    why: 'The peer was back, and this one has said goodbye to it since.',
  },
  {
    name: 'goodbye-not-written',
    file: 'src/core/replication/views/last-words.ts',
    source: `    this.#note({ peer, incarnation, lineage, epochs, promised });
    this.#keep(out);`,
    replacement: `    this.#note({ peer, incarnation, lineage, epochs, promised });`,
    why: 'Whoever is left is locked out after loading its page anew.',
  },
];

/** Who is left goes on. */
export const lastWordsArea: Area = {
  name: 'last-words',
  tests: ['test/core/replication/views/last-words.test.ts', 'test/core/peer/goodbye.test.ts'],
  mutants,
};
