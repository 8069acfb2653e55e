import assert from 'node:assert/strict';
import { isLong } from '../../../support/scale.ts';
import type { Program } from './program.ts';
import { runModel } from './run.ts';

const PROGRAM_COUNT = isLong ? 1_000 : 100;

/** What the programs must have brought about, so that their agreement means something. */
const EXPECTED = [
  'insert, put, update, increment, delete, transaction, action, insertAll, import, deleteAll, restore, undo',
  'live, live value, result',
  'get, all, first, count, pages, localRows, sql, search, export, view, ready, burst, race',
  'disconnect, reconnect, reload, upgrade, merge, conflict, violation, cancel, retry, kept for a new page',
  'code duplicate, code overlap, code not-found, code referenced, code invalid-row, code invalid-argument',
  'code invalid-file, code changed, code refused, code unsupported, code outdated, code cancelled',
  'code depends-on-rejected, narrow, narrow after a join, refused join',
  'member added, member changed, member removed, code denied, denied later, view of groups, live value of groups',
  'file of a peer, file of a client, pending file, code over-quota',
].flatMap(line => line.split(', '));

/** Programs that have shown a fault of the library or of the model. */
const KEPT: Record<string, Program> = {
  'a join shows no half of a commit that only one open copy has got': {
    seed: 1,
    schema: {},
    modes: ['offline peer'],
    steps: [
      {
        tab: 1,
        type: 'narrow',
        only: 'lists',
        write: {
          type: 'transaction',
          operations: [1, 'a'].map(id => ({ type: 'put', row: { id } })),
        },
      },
      { type: 'live', query: { by: 'id' } },
    ],
  },
  'the pages of a copy have all rows that share the value of a new unique index': {
    seed: 2234,
    schema: { unique: { isLate: true } },
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'put', row: { id: 'c', code: 'y' } },
      { type: 'put', row: { id: 'b', code: 'y' } },
      { type: 'put', row: { id: 'a' } },
      { type: 'put', row: { id: 'd', code: 'y' } },
      { type: 'disconnect' },
      { type: 'upgrade' },
      { type: 'pages', query: { by: 'code' } },
      { type: 'pages', query: { by: 'code', reverse: true } },
    ],
  },
  'an old page saves an edit that overlaps an upgraded row': {
    seed: 306,
    schema: { noOverlap: { openEnd: true }, renamed: 'room' },
    modes: ['offline peer'],
    steps: [
      { type: 'put', row: { id: 'c', room: 'hall', from: 14 } },
      { type: 'upgrade' },
      { type: 'ready' },
      { tab: 1, type: 'disconnect' },
      { type: 'insert', row: { id: 'a', room: 'hall', from: 11 } },
    ],
  },
  'an old page does not take a renamed end for an open one': {
    seed: 1,
    schema: { noOverlap: { openEnd: true }, renamed: 'to' },
    modes: ['offline peer'],
    steps: [
      { type: 'put', row: { id: 'c', room: 'hall', from: 9, to: 10 } },
      { type: 'upgrade' },
      { type: 'ready' },
      { tab: 1, type: 'disconnect' },
      { type: 'insert', row: { id: 'a', room: 'hall', from: 11, to: 12 } },
    ],
  },
  "a client's live function gets the reads that it has begun without a link": {
    seed: 38,
    schema: {},
    modes: ['client'],
    steps: [
      { tab: 1, type: 'put', row: { id: 2 } },
      { type: 'live', query: { by: 'id' } },
      { type: 'disconnect' },
      { type: 'put', row: { id: 'b', parent: 'd' } },
      { type: 'put', row: { id: 'b', parent: 'b' } },
    ],
  },
  "an old page's live function learns that the field of its empty query is renamed": {
    seed: 649,
    schema: { indexes: ['from'], renamed: 'room' },
    modes: ['client', 'offline peer'],
    steps: [
      { tab: 1, type: 'put', row: { id: 1 } },
      { tab: 2, type: 'live', query: { by: 'from', room: 'hall' } },
      { tab: 0, type: 'upgrade' },
      { type: 'insert', row: { id: 'b', room: 'hall' } },
    ],
  },
};

describe('Collections and their model', () => {
  for (const [name, program] of Object.entries(KEPT)) {
    it(`agree that ${name}`, async () => {
      assert.deepEqual((await runModel(program, { shrinks: false })).violations, []);
    });
  }

  it(`agree on ${PROGRAM_COUNT} generated programs`, async function () {
    this.timeout(0); // Virtual time bounds each program.
    const seen = new Set<string>();
    for (let seed = 1; seed <= PROGRAM_COUNT; seed++) {
      const { violations, counts } = await runModel(seed);
      assert.ok(violations.length === 0, `seed ${seed}: ${violations[0]}`);
      for (const what of Object.keys(counts)) seen.add(what);
    }
    assert.deepEqual(
      EXPECTED.filter(what => !seen.has(what)),
      [],
    );
  });
});
