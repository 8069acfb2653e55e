import { mutantsOf, type Area } from './mutant.ts';

/** What keeps a replaced runner harmless. (src/runtime/vault) */
export const vaultArea: Area = {
  name: 'vault',
  tests: ['test/runtime/vault/storm.sim.test.ts', 'test/runtime/vault/runner.test.ts'],
  mutants: mutantsOf({
    'src/runtime/vault/vault-server.ts': {
      'former-term-goes-on': {
        source: `++this.#term : null`,
        replacement: `++this.#term : presence.term`,
        why: 'The server confirms the answers of a replaced runner, and takes its writes.',
      },
    },
    'src/runtime/vault/fence.ts': {
      'answers-without-the-server': {
        source: `if (answers.length === 0) return effects;`,
        replacement: `if (answers.length >= 0) return effects;`,
        why: 'A replaced runner serves stale reads.',
      },
    },
  }),
};

/** Writes and compacts the log of a vault. */
export const vaultStoreArea: Area = {
  name: 'vault-store',
  tests: [
    'test/runtime/vault/vault-store.test.ts',
    'test/runtime/vault/runner.test.ts',
    'test/runtime/vault/life.sim.test.ts',
    'test/runtime/vault/recovery.sim.test.ts',
    'test/runtime/vault/storm.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/runtime/vault/vault-store.ts': {
      'runs-share-an-incarnation': {
        source: `[this.#head, this.#head.incarnation + 1];`,
        replacement: `[this.#head, 1];`,
        why: 'Other peers cannot tell a new runner from the one that it has replaced.',
      },
      'compaction-copies-nothing': {
        source: `content.entriesBefore(head.compactsFrom,`,
        replacement: `content.entriesBefore(0,`,
        why: 'The server drops the old segments, and with them the only copy of their entries.',
      },
      'log-is-never-trimmed': {
        source: `await this.#ask({ type: 'trim', first });`,
        replacement: ``,
        why: 'The server keeps every record for good.',
      },
      'deleted-value-stays-in-the-log': {
        source: ` || ageMs >= DAY_MS;`,
        replacement: `;`,
        why: 'A deleted value stays on the server until the log has grown enough.',
      },
      'browser-keeps-no-mark': {
        source: `this.#site.memory.mark = mark;`,
        replacement: ``,
        why: 'A runner does not notice that the server has lost its writes.',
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
        source: `if (name.first > next) throw damaged(\`records \${next} to \${name.first - 1} are missing\`);`,
        replacement: ``,
        why: 'A log with a gap is served.',
      },
    },
    'signaling/vaults/file-log.ts': {
      'confirms-from-memory': {
        source: `if (await this.#guard(() => this.#isUnchanged())) return;`,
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
        source: `this.enter(vault, { network, state: 'new', ...NO_USAGE });`,
        replacement: ``,
        why: 'Concurrent new vaults exceed the limit.',
      },
    },
    'signaling/vaults/vaults.ts': {
      'any-token-opens-a-network': {
        source: `if (own !== network || (other?.id ?? id) !== id) {`,
        replacement: `if (own !== network) {`,
        why: 'A tab with another secret is not told that its token is wrong.',
      },
    },
  }),
};
