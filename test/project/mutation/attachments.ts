import { mutantsOf, type Area } from './mutant.ts';

const GATEWAY = 'src/services/access/gateway/attachments';
const OUTBOX = 'src/services/collections/local/offline';
const PINS = 'src/services/collections/ring/attachments';

/** What keeps a file for those who may read its row, within their quota. */
export const attachmentGuardsArea: Area = {
  name: 'attachment-guards',
  tests: ['test/services/access/attachments/guards.test.ts'],
  mutants: mutantsOf({
    [`${GATEWAY}/attacher.ts`]: {
      'hash-is-permission': {
        source: `uploadEnd === null && `,
        replacement: `false && `,
        why: 'A client attaches a foreign file by its hash, and then reads it.',
      },
      'hidden-row-lends-its-file': {
        source: `return hasFile && mayRead(this.#services.rules, served, this.#user, row);`,
        replacement: `return hasFile;`,
        why: 'A client attaches the file of a row that it may not read.',
      },
      'copy-exceeds-quota': {
        source: `quota.check(size, usedBytes, reservedBytes);`,
        replacement: ``,
        why: 'Attaching a file to further rows passes the quota.',
      },
    },
    [`${GATEWAY}/uploads.ts`]: {
      'stored-pieces-are-proof': {
        source: `Math.min(progress.sentCount, file.storedCount)`,
        replacement: `file.storedCount`,
        why: 'The manifest of a file that the gateway has counts as its upload.',
      },
    },
    [`${GATEWAY}/quota.ts`]: {
      'uploads-reserve-nothing': {
        source: `reservedBytes = bytesOf(others)`,
        replacement: `reservedBytes = 0`,
        why: 'A client fills the disks with uploads that no row gets.',
      },
      'newcomer-has-own-quota': {
        source: `payer: payer.id,`,
        replacement: `payer: user.id,`,
        why: 'A person multiplies their quota by inviting themselves.',
      },
    },
    [`${GATEWAY}/file-calls.ts`]: {
      'window-without-confirmation': {
        source: `check(await caller.confirm());\n    return reading;`,
        replacement: `return reading;`,
        why: 'A removed person gets further pieces from a gateway that has not heard of the removal.',
      },
      'any-file-through-own-row': {
        source: `attachmentsOf(row, [field])[0]?.id === file && `,
        replacement: ``,
        why: 'A client reads any file through a row of its own.',
      },
    },
  }),
};

/** What carries a file and its edit to the ring, in the right order. */
export const attachmentTransferArea: Area = {
  name: 'attachment-transfer',
  tests: ['test/services/access/attachments/transfer.test.ts'],
  mutants: mutantsOf({
    [`${OUTBOX}/waiting-room.ts`]: {
      'edit-passes-its-row': {
        source: `if (files.length === 0 && !earlier.isBehind(action)) return given;`,
        replacement: `if (files.length === 0) return given;`,
        why: 'An update overtakes the insert of its row, and is rejected.',
      },
      'all-edits-wait': {
        source: `if (files.length === 0 && !earlier.isBehind(action)) return given;`,
        replacement: `files.push(...waiting.flatMap(one => one.files ?? []));`,
        why: 'A large upload holds up all later edits.',
      },
      'waiting-edit-keeps-its-writer': {
        source: `writer, number: 1, files }`,
        replacement: `files }`,
        why: 'The receipt of a later edit makes a waiting one look committed, and it is lost.',
      },
    },
    [`${OUTBOX}/edit-order.ts`]: {
      'action-passes-what-it-queries': {
        source: `pair(mark('queried', name), mark('wrote', name));`,
        replacement: `pair(mark('queried', name));`,
        why: 'An action sums the rows without one that waits for its file.',
      },
    },
    [`${GATEWAY}/uploads.ts`]: {
      'upload-starts-over': {
        source: `const known = all.get(key) ?? { sentCount, untilMs };`,
        replacement: `const known = { sentCount, untilMs };`,
        why: 'An upload over a line that keeps breaking never ends.',
      },
      'row-before-copies': {
        source: `await spread(ring, id);`,
        replacement: ``,
        why: 'A row is committed while only its gateway has the file.',
      },
    },
  }),
};

/** What keeps pins and counters equal to the rows. */
export const attachmentPinsArea: Area = {
  name: 'attachment-pins',
  tests: [
    'test/services/collections/attachments/pins.test.ts',
    'test/services/access/attachments/recovery.test.ts',
  ],
  mutants: mutantsOf({
    [`${PINS}/ledger.ts`]: {
      'replaced-file-stays-pinned': {
        source: `...lost.map(detach),`,
        replacement: ``,
        why: 'A replaced or deleted attachment is kept and charged for ever.',
      },
    },
    'src/services/collections/ring/writes/insert-new.ts': {
      'import-without-pins': {
        source: `if (hasFiles(context, schema, rows)) return false;`,
        replacement: ``,
        why: 'The files of imported rows are deleted two days later.',
      },
    },
    [`${PINS}/recount.ts`]: {
      'merge-without-recount': {
        source: `await recountUsage(store);`,
        replacement: ``,
        why: 'After a merge, a person is charged for the files of one side only.',
      },
    },
  }),
};
