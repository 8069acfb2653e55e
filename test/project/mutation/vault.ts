import { mutantsOf, type Area } from './mutant.ts';

/** What keeps a replaced runner harmless. (src/runtime/vault) */
export const vaultArea: Area = {
  name: 'vault',
  tests: [
    'test/runtime/vault/vault-server.test.ts',
    'test/runtime/vault/storm.sim.test.ts',
    'test/runtime/vault/runner.test.ts',
  ],
  mutants: mutantsOf({
    'src/runtime/vault/server/vault-server.ts': {
      'former-term-goes-on': {
        source: `++this.#term : null`,
        replacement: `++this.#term : presence.term`,
        why: 'The server confirms the answers of a replaced runner, and takes its writes.',
      },
    },
    'src/runtime/vault/log/fence.ts': {
      'answers-without-the-server': {
        source: `if (answers.length === 0) return effects;`,
        replacement: `if (answers.length >= 0) return effects;`,
        why: 'A replaced runner serves stale reads.',
      },
      'get-is-tentative': {
        source: `const TENTATIVE = new Set([`,
        replacement: `const TENTATIVE = new Set(['replica.readOk', `,
        why: 'A replaced runner gives a stale answer to a `get`.',
      },
    },
    'src/api/data/transaction-run.ts': {
      'reader-is-not-confirmed': {
        source: `      : this.#confirmReads();`,
        replacement: `      : true;`,
        why: 'A transaction without writes returns what a replaced runner has told it.',
      },
      'error-is-not-confirmed': {
        source: `return this.#confirmReads();`,
        replacement: `return true;`,
        why: 'An action is rejected for a row that only a replaced runner still has.',
      },
    },
  }),
};

/** What makes it safe to save round trips beside a vault. */
export const vaultTripsArea: Area = {
  name: 'vault-trips',
  tests: ['test/runtime/vault/short-cuts.sim.test.ts'],
  mutants: mutantsOf({
    'src/runtime/vault/vault-connection.ts': {
      'early-open-holds-in-any-term': {
        source: `early?.term === request.term ? early`,
        replacement: `early ? early`,
        why: 'A runner begins from a log that lacks the records of the terms in between.',
      },
    },
    'src/core/transaction/transactions.ts': {
      'vault-decides-before-its-vote-is-durable': {
        source: `this.#parts.replicas.whenKept(() => this.#decideAlone(id))`,
        replacement: `this.#decideAlone(id)`,
        why: 'Observers hear of a commit that the next run of the vault lacks.',
      },
      'sole-vote-is-sent-once': {
        source: `part?.outcome && this.#soleOutcome(id)`,
        replacement: `part?.outcome && false`,
        why: 'A lost vote costs a ballot.',
      },
      'stored-vote-waits-for-a-takeover': {
        source: `this.#parts.after(0, () => this.#decideAlone(id))`,
        replacement: `this.#parts.after(0, () => {})`,
        why: 'The next visitor waits for the locks of a runner that has left.',
      },
      'vote-names-no-run': {
        source: `this.#parts.replicas.vaultRuns.meet(sender, delivery.incarnation);`,
        replacement: ``,
        why: 'A tab reads from a run that lacks its last commit.',
      },
    },
    'src/core/transaction/manager.ts': {
      'ballot-raises-no-doubt': {
        source: `this.#parts.replicas.vaultRuns.doubt();`,
        replacement: `void 0;`,
        why: 'A tab that has missed the vote reads from a run that may lack its commit.',
      },
    },
    'src/core/replication/content/vault-runs.ts': {
      'replaced-runner-answers-monotonic-reads': {
        source: `self.incarnation >= incarnationMin`,
        replacement: `incarnationMin < Infinity`,
        why: 'A copy is read from a replaced runner, and lacks a confirmed edit.',
      },
    },
    'src/services/collections/local/offline/synchronizer.ts': {
      'edits-of-other-tabs-count-as-heard': {
        source: `meta.settled > this.#heardPosition`,
        replacement: `false`,
        why: 'A replaced runner takes the confirmed edits of another tab out of their copy.',
      },
    },
  }),
};

/** When a peer may rest, and what still holds meanwhile. (src/core/peer/rest.ts) */
export const restArea: Area = {
  name: 'rest',
  tests: ['test/runtime/vault/rest.sim.test.ts', 'test/runtime/vault/storm.sim.test.ts'],
  mutants: mutantsOf({
    'src/runtime/vault/server/vault-server.ts': {
      'resting-runner-keeps-its-term': {
        source: `++this.#term : null`,
        replacement: `++this.#term : presence.isResting ? presence.term : null`,
        why: 'A runner that was replaced while it rested goes on beside its successor, and serves stale reads.',
      },
    },
    'src/core/peer/may-rest.ts': {
      'owners-rest-without-a-vault': {
        source: `knowsAllLinked(modules) && isDataSafe(modules, keeper);`,
        replacement: `knowsAllLinked(modules);`,
        why: 'Owners in different browsers replace a crashed one a beat late, so a second crash blocks the data.',
      },
    },
    'src/core/ring/ring-state.ts': {
      'resting-follower-is-silent': {
        source: `?.isResting ? 2 * BEAT_MS : 0;`,
        replacement: `?.isResting ? 0 * BEAT_MS : 0;`,
        why: 'An awake peer gives up a predecessor that rests.',
      },
    },
  }),
};

/** Merges a browser's copy with a log that has gone on without it. */
export const vaultForksArea: Area = {
  name: 'vault-forks',
  tests: ['test/runtime/vault/mishaps.sim.test.ts', 'test/runtime/vault/forks.sim.test.ts'],
  mutants: mutantsOf({
    'src/runtime/vault/log/log-history.ts': {
      'later-generation-has-all': {
        source: `(sourcesOf(log).get(run) ?? -1) >= number`,
        replacement: `Boolean([run, number])`,
        why: "A tab follows a repaired log that lacks its browser's writes, and never delivers them.",
      },
      'every-log-contains-the-copy': {
        source: `const known = historyOf(log).get(run);`,
        replacement: `const known = historyOf(log).get(run) ?? last;`,
        why: 'A log that has never had a run counts as containing it, so the writes of one side vanish.',
      },
    },
    'src/core/replication/lineage/changes/fork.ts': {
      'fork-overwrites': {
        source: `? null : { before, after, isBlind: false };`,
        replacement: `? null : { before: theirs, after, isBlind: false };`,
        why: "A delivered value replaces the other side's without a conflict.",
      },
    },
  }),
};

/** Writes and compacts the log of a vault. */
export const vaultStoreArea: Area = {
  name: 'vault-store',
  tests: [
    'test/runtime/vault/vault-store.test.ts',
    'test/runtime/vault/blocks.test.ts',
    'test/runtime/vault/runner.test.ts',
    'test/runtime/vault/life.sim.test.ts',
    'test/runtime/vault/recovery.sim.test.ts',
    'test/runtime/vault/storm.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/runtime/vault/log/vault-store.ts': {
      'runs-share-an-incarnation': {
        source: `const incarnation = head.incarnation + 1;`,
        replacement: `const incarnation = 1;`,
        why: 'Other peers cannot tell a new runner from the one that it has replaced.',
      },
      'confirmation-passes-a-write': {
        source: `return this.#endInOrder(this.isCurrent());`,
        replacement: `return this.isCurrent().then(() => {});`,
        why: 'The peer makes a promise before the write that it depends on is durable.',
      },
    },
    'src/runtime/vault/log/log-writer.ts': {
      'log-is-never-trimmed': {
        source: `this.#ask({ type: 'trim', first, ...this.generation });`,
        replacement: `Promise.resolve();`,
        why: 'The server keeps every record for good.',
      },
      'browser-keeps-no-mark': {
        source: `this.#site.memory.mark = mark;`,
        replacement: ``,
        why: 'A runner does not notice that the server has lost its writes.',
      },
      'staged-log-moves-the-mark': {
        source: `if (this.#isStaged) return;`,
        replacement: ``,
        why: 'After a crash during staging, the browser takes the intact log for an older one.',
      },
    },
    'src/runtime/vault/log/compaction.ts': {
      'compaction-copies-nothing': {
        source: `content.entriesBefore(head.compactsFrom, 1)`,
        replacement: `content.entriesBefore(0, 1)`,
        why: 'The server drops the old segments, and with them the only copy of their entries.',
      },
      'deleted-value-stays-in-the-log': {
        source: `return head.deletedMs !== null &&`,
        replacement: `return false &&`,
        why: 'A deleted value stays on the server until the log has grown enough.',
      },
      'log-names-a-block-too-early': {
        source: `await this.#pace.finish();\n    const namesIn`,
        replacement: `const namesIn`,
        why: 'A crash leaves a log whose block never reached the server.',
      },
      'stray-blobs-stay': {
        source: `await this.#delete(names.filter(name => !named.has(name)));`,
        replacement: ``,
        why: 'A deleted value stays in the blob of an interrupted upload.',
      },
      'unchanged-block-is-deleted': {
        source: `before.filter(name => !kept.has(name))`,
        replacement: `before`,
        why: 'A compaction deletes the blocks of a slot that it has not rewritten.',
      },
    },
    'src/runtime/vault/log/log-content.ts': {
      'block-swallows-newer-writes': {
        source: `if (one.number <= named.through)`,
        replacement: `if (one.number <= this.last)`,
        why: 'A write during the upload of its slot is lost.',
      },
      'rewritten-key-hides-its-deletion': {
        source: `tail.names.add(nameOf(entry));`,
        replacement: `tail.names.add(nameOf(entry));\n    tail.since = number;`,
        why: 'A deleted value stays in its block if its key is written during the compaction.',
      },
    },
    'src/runtime/vault/log/log-image.ts': {
      'digest-ignores-the-tail': {
        source: `for (const key of newer) sums.delete(partitionOf(key) ?? '');`,
        replacement: ``,
        why: 'An outdated copy of a partition passes for current.',
      },
    },
    'src/runtime/vault/log/read-blocks.ts': {
      'swapped-block-is-accepted': {
        source: `if (tag !== name)`,
        replacement: `if (!tag)`,
        why: 'The server can put any block of the vault in the place of another.',
      },
    },
    'src/runtime/vault/log/read-log.ts': {
      'replaced-runner-misses-a-block': {
        source: `await ask({ type: 'confirm' });`,
        replacement: ``,
        why: 'A replaced runner calls an intact log unusable.',
      },
    },
    'src/runtime/vault/server/vault-server.ts': {
      'replaced-runner-stores-blobs': {
        source: `if ('forTerm' in request) this.#hearRunner(request.forTerm);`,
        replacement: ``,
        why: 'A runner that wakes up brings deleted values back to the server.',
      },
    },
  }),
};

/** Keeps the logs on the disk of the signaling server. */
export const vaultFilesArea: Area = {
  name: 'vault-files',
  tests: ['vaults', 'vault-storage', 'vault-lock'].map(
    name => `test/system/signaling/${name}.test.ts`,
  ),
  mutants: mutantsOf({
    'signaling/vaults/segment.ts': {
      'durable-record-is-not-synced': {
        source: `if (isDurable) await file.datasync();`,
        replacement: ``,
        why: 'A loss of power takes an acknowledged write.',
      },
      'torn-tail-stays': {
        source: `await file.truncate(this.#bytes);\n      });`,
        replacement: `});`,
        why: 'The next record is appended behind half a record.',
      },
      'paused-server-keeps-the-tail': {
        source: `if (isLast && this.#lock.hasRival) await this.#lock.detach(this.path);`,
        replacement: ``,
        why: "A paused server's append lands behind those of its successor, and damages the log.",
      },
      'writes-to-a-deleted-file': {
        source: `const after = await stat(this.path);`,
        replacement: `const after = await file.stat();`,
        why: 'A record is acknowledged although its file has been deleted.',
      },
    },
    'signaling/vaults/segments.ts': {
      'missing-segment-is-skipped': {
        source: `checkFollows(name.first, this.last + 1);`,
        replacement: ``,
        why: 'A log with a gap is served.',
      },
    },
    'signaling/vaults/file-log.ts': {
      'confirms-from-memory': {
        source: `if (await this.guard.run(() => this.#isUnchanged())) return;`,
        replacement: `return;`,
        why: 'A runner serves reads of a log that the server no longer has.',
      },
      'ended-log-stays': {
        source: `if (!isEnd || generation === undefined) return;`,
        replacement: `return;`,
        why: 'The data of a removed vault stays on the server.',
      },
    },
    'signaling/vaults/files.ts': {
      'staged-generation-counts': {
        source: `if (staged.includes(Number(generation))) continue;`,
        replacement: ``,
        why: 'Half of a new log takes the place of the old one.',
      },
    },
    'signaling/vaults/ledger.ts': {
      'vaults-are-admitted-late': {
        source: `this.enter(vault, { network, state: 'new', access, ...NO_USAGE });`,
        replacement: ``,
        why: 'Concurrent new vaults exceed the limit.',
      },
    },
    'signaling/vaults/vaults.ts': {
      'any-token-opens-a-network': {
        source: `(await this.#storage.vaultOf(network))?.id ?? hashOf(hello.token);`,
        replacement: `hashOf(hello.token);`,
        why: 'A tab with another secret is not told that its token is wrong.',
      },
    },
  }),
};
