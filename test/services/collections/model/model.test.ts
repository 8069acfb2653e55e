import assert from 'node:assert/strict';
import { isLong } from '../../../support/scale.ts';
import type { Program } from './program.ts';
import { runModel } from './run.ts';

const PROGRAM_COUNT = isLong ? 1_000 : 60;

/** What the programs must have brought about, so that their agreement means something. */
const EXPECTED = [
  'insert, put, update, increment, delete, transaction, action, insertAll, import, deleteAll, restore, undo',
  'live, live value, result',
  'revert, revert refused, replay, unwind',
  'get, all, first, count, pages, localRows, sql, search, export, view, ready, burst, race',
  'disconnect, reconnect, reload, upgrade, merge, conflict, violation, cancel, retry, kept for a new page',
  'code duplicate, code overlap, code not-found, code referenced, code invalid-row, code invalid-argument',
  'code invalid-file, code changed, code refused, code unsupported, code outdated, code cancelled',
  'code depends-on-rejected, kept promise, broken promise, narrow, narrow after a join, refused join',
  'member added, member changed, member removed, code denied, denied later, view of groups, live value of groups',
  'file of a peer, file of a client, pending file, code over-quota',
].flatMap(line => line.split(', '));

/** Programs that have shown a fault of the library or of the model. */
const KEPT: Record<string, Program> = {
  'a redo succeeds although a failed attempt of its action has seen an older row': {
    seed: 102,
    schema: {
      hasTransform: true,
      unique: {},
      indexes: ['from'],
      renamed: 'code',
      hasNewActions: true,
    },
    modes: ['offline peer'],
    steps: [
      {
        tab: 1,
        style: 'changed',
        type: 'live',
        query: { by: 'price', room: 'hall', range: { from: 500 } },
      },
      { tab: 0, type: 'put', row: { id: 'd', room: 'hall', note: 'roof' } },
      { tab: 1, type: 'reconnect' },
      {
        tab: 0,
        type: 'put',
        row: { id: 'd', room: 'hall', list: 2, price: 5, tags: ['fuel', 'fuel'], from: 15, to: 16 },
      },
      {
        tab: 1,
        type: 'action',
        operations: [{ type: 'update', row: { id: 'd', note: 'cellar' } }],
        isUndoable: true,
      },
      { type: 'undo' },
      { type: 'redo' },
    ],
  },
  'a live function that shows a row does not show a pending insert of its key': {
    seed: 66,
    schema: { indexes: ['price'] },
    modes: ['offline peer'],
    steps: [
      { tab: 0, type: 'live', query: { by: 'price', is: 2, room: 'hall' } },
      { type: 'put', row: { id: 'a', room: 'hall', price: 5 } },
      { type: 'rest' },
      { type: 'insert', row: { id: 'a', room: 'hall', price: 2 } },
    ],
  },
  'an offline insert sees the row that a transaction of its tab has just created': {
    seed: 693,
    schema: {},
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'disconnect' },
      { type: 'transaction', operations: [{ type: 'delete', id: 'a' }] },
      {
        tab: 0,
        type: 'transaction',
        operations: [
          { type: 'insert', row: { id: 'a' } },
          { type: 'insert', row: { id: 'd' } },
        ],
      },
      { tab: 1, type: 'reconnect' },
      {
        type: 'transaction',
        operations: [
          { type: 'increment', id: 'd' },
          { type: 'claim', row: { id: 'a' } },
        ],
      },
      { type: 'insert', row: { id: 'a' } },
    ],
  },
  'an export has an edit that waits for its upload': {
    seed: 539,
    schema: { hasFiles: true },
    modes: ['offline client'],
    steps: [
      { tab: 1, type: 'put', row: { id: 1 } },
      { type: 'put', row: { id: 'c', file: 'long' } },
      { type: 'export' },
    ],
  },
  'a client with groups exports its rows in the order of their keys': {
    seed: 1343,
    schema: { indexes: ['from'], hasGroups: true },
    modes: ['offline client'],
    steps: [
      { type: 'put', row: { id: 'd', room: 'hall' } },
      { type: 'put', row: { id: 'c', room: 'hall', from: 12 } },
      { tab: 1, type: 'export' },
    ],
  },
  'an edit reaches the row that an action has replaced without reading it, whatever else has changed':
    {
      seed: 1,
      schema: {},
      modes: ['offline peer'],
      steps: [
        { tab: 1, type: 'put', row: { id: 'b' } },
        { type: 'disconnect' },
        {
          type: 'action',
          operations: [
            { type: 'put', row: { id: 'a' } },
            { type: 'increment', id: 'b' },
          ],
        },
        { type: 'update', row: { id: 'a', note: 'roof' } },
        { tab: 0, type: 'put', row: { id: 'a' } },
        { type: 'increment', id: 'b' },
      ],
    },
  'the loser of a claim adds no row under that of the winner': {
    seed: 1,
    schema: { parent: {} },
    modes: ['offline client'],
    steps: [
      { tab: 1, type: 'disconnect' },
      { type: 'action', operations: [{ type: 'claim', row: { id: 'a', count: 7 }, tells: true }] },
      { type: 'put', row: { id: 'b', parent: 'a' } },
      { tab: 0, type: 'put', row: { id: 'a' } },
    ],
  },
  'the loser of a claim is shown no pending row under that of the winner': {
    seed: 341,
    schema: { parent: { cascades: true } },
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'live', query: { by: 'id' } },
      { type: 'disconnect' },
      { type: 'action', operations: [{ type: 'claim', row: { id: 'a', room: 'hall' } }] },
      { type: 'action', operations: [{ type: 'put', row: { id: 'd', parent: 'a' } }] },
      { tab: 0, type: 'put', row: { id: 'a' } },
    ],
  },
  'a retry sends the edits that depend on its row again': {
    seed: 1,
    schema: {},
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'disconnect' },
      { type: 'insert', row: { id: 'a', room: 'hall' } },
      { type: 'update', row: { id: 'a', note: 'roof' } },
      { tab: 0, type: 'put', row: { id: 'a', room: 'attic' } },
      { tab: 1, type: 'reconnect' },
      { tab: 0, type: 'delete', id: 'a' },
      { tab: 1, type: 'retry' },
    ],
  },
  "an edit does not reach the winner's row after a lost claim that has written another row": {
    seed: 1,
    schema: {},
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'disconnect' },
      {
        type: 'action',
        operations: [
          {
            type: 'claim',
            row: { id: 'a', room: 'hall', count: 1 },
            lost: [{ type: 'put', row: { id: 'b', room: 'hall' } }],
          },
        ],
      },
      { type: 'update', row: { id: 'a', note: 'roof' } },
      { tab: 0, type: 'put', row: { id: 'a', room: 'attic' } },
      { tab: 1, type: 'reconnect' },
    ],
  },
  'an old page shows its pending put while that waits for a new page': {
    seed: 1580,
    hasReplicas: true,
    schema: { isZod: true, renamed: 'note' },
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'put', row: { id: 'b', room: 'hall', note: 'roof' } },
      { type: 'live', query: { by: 'id' } },
      { type: 'disconnect' },
      { type: 'put', row: { id: 'd', room: 'hall' } },
      { type: 'put', row: { id: 'b', room: 'attic' } },
      { tab: 0, type: 'upgrade' },
      { type: 'ready' },
      { tab: 1, type: 'reconnect' },
    ],
  },
  'an old page shows its pending patch and action while they wait for a new page': {
    seed: 1580,
    hasReplicas: true,
    schema: { isZod: true, renamed: 'note' },
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'put', row: { id: 'b', room: 'hall', note: 'roof' } },
      { type: 'put', row: { id: 'c', room: 'hall', note: 'roof' } },
      { type: 'live', query: { by: 'id' } },
      { type: 'disconnect' },
      { type: 'put', row: { id: 'd', room: 'hall' } },
      { type: 'update', row: { id: 'b', room: 'attic', note: 'cellar' } },
      { type: 'action', operations: [{ type: 'put', row: { id: 'c', room: 'attic' } }] },
      { tab: 0, type: 'update', row: { id: 'b', count: 3 } },
      { type: 'upgrade' },
      { type: 'ready' },
      { tab: 1, type: 'reconnect' },
    ],
  },
  'edits reach a row that two people have created alike': {
    seed: 1,
    schema: {},
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'disconnect' },
      { type: 'action', operations: [{ type: 'claim', row: { id: 'a', count: 1 } }] },
      { type: 'update', row: { id: 'a', note: 'roof' } },
      { tab: 0, type: 'put', row: { id: 'a', count: 1 } },
    ],
  },
  'an action bases no write on the row that has taken the key of a rejected insert': {
    seed: 1,
    schema: {},
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'disconnect' },
      { type: 'insert', row: { id: 'a', count: 1 } },
      {
        type: 'action',
        operations: [
          { type: 'claim', row: { id: 'a', count: 1 }, won: [{ type: 'put', row: { id: 'b' } }] },
        ],
      },
      { tab: 0, type: 'put', row: { id: 'a', count: 1, note: 'roof' } },
    ],
  },
  'a counter does not take over the row that has made the insert of an action fail': {
    seed: 1,
    schema: {},
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'disconnect' },
      { type: 'action', operations: [{ type: 'insert', row: { id: 'a', count: 1 } }] },
      { type: 'action', operations: [{ type: 'bump', row: { id: 'a', count: 1 } }] },
      { tab: 0, type: 'put', row: { id: 'a', count: 5 } },
    ],
  },
  "an action bases no write on another person's row in place of a promised one": {
    seed: 1,
    schema: {},
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'disconnect' },
      {
        type: 'action',
        operations: [
          {
            type: 'claim',
            row: { id: 'c', count: 1 },
            won: [{ type: 'insert', row: { id: 'a', count: 1 } }],
          },
        ],
      },
      {
        type: 'action',
        operations: [
          { type: 'claim', row: { id: 'a', count: 1 }, won: [{ type: 'put', row: { id: 'b' } }] },
        ],
      },
      { tab: 0, type: 'put', row: { id: 'c', count: 2 } },
      { type: 'put', row: { id: 'a', count: 1 } },
    ],
  },
  'the pending puts of old pages keep a new field beside a renamed one': {
    seed: 1,
    schema: { renamed: 'note', hasColor: true },
    modes: ['offline peer', 'offline client'],
    steps: [
      { tab: 1, type: 'disconnect' },
      { type: 'put', row: { id: 'a' } },
      { tab: 2, type: 'disconnect' },
      { type: 'put', row: { id: 'b' } },
      { tab: 0, type: 'upgrade' },
      { type: 'put', row: { id: 'a', note: 'roof', color: 'red' } },
      { type: 'put', row: { id: 'b', note: 'roof', color: 'red' } },
    ],
  },
  'a put does not create the row that the commit of an action has left out': {
    seed: 1,
    schema: {},
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'put', row: { id: 'a' } },
      { type: 'disconnect' },
      { type: 'action', operations: [{ type: 'split', query: { by: 'id' }, isNamed: true }] },
      { type: 'put', row: { id: '#0', note: 'roof' } },
      { tab: 0, type: 'delete', id: 'a' },
    ],
  },
  'a copy shows no row of a commit without the earlier commits of its run': {
    seed: 337,
    schema: { isZod: true, list: { isLate: true }, indexes: [], newIndex: 'price', hasColor: true },
    modes: ['offline peer'],
    steps: [
      { tab: 1, type: 'put', row: { id: 'a', room: 'hall', note: 'cellar' } },
      {
        tab: 1,
        type: 'action',
        operations: [
          {
            type: 'claim',
            row: { id: 'd', room: 'hall', count: 8 },
            lost: [
              {
                type: 'update',
                row: {
                  id: 'a',
                  room: 'hall',
                  list: 2,
                  from: '2027-03-01T12:00:00.000Z',
                  to: '2027-03-01T18:00:00+02:00',
                },
              },
            ],
          },
        ],
        deferred: true,
      },
      { tab: 1, type: 'live', query: { by: 'id' } },
      {
        tab: 1,
        type: 'transaction',
        deferred: true,
        isUndoable: true,
        operations: [
          { type: 'put', row: { id: 'a', room: 'hall', list: 1, note: 'new roof' } },
          {
            type: 'put',
            row: { id: 'a', code: 7, room: 'hall', list: 1, note: 'new roof', color: 'red' },
          },
        ],
      },
      {
        tab: 0,
        type: 'transaction',
        operations: [
          { type: 'delete', id: 'c' },
          { type: 'increment', id: 'd' },
        ],
      },
      { type: 'action', operations: [{ type: 'put', row: { id: 'b' } }] },
      { type: 'update', row: { id: 'a', code: 'xy' } },
    ],
  },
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
  'a committed patch is not drawn on the row that has replaced its own': {
    seed: 150,
    schema: {},
    modes: ['peer'],
    steps: [
      { tab: 1, type: 'put', row: { id: 1 } },
      { type: 'live', query: { by: 'id' } },
      { type: 'put', row: { id: 'd', parent: 'd' } },
      {
        type: 'burst',
        writes: [
          { type: 'update', row: { id: 'd' } },
          { type: 'update', row: { id: 'd', code: 'x' } },
        ],
      },
      { type: 'disconnect' },
      { type: 'insert', row: { id: 'd' } },
      { tab: 0, type: 'delete', id: 'd' },
    ],
  },
};

/** Few generated programs merge two rows that break a constraint together. */
const WITH_VIOLATION: Program = {
  seed: 1,
  schema: { noOverlap: {} },
  modes: ['peer'],
  steps: [
    { type: 'put', row: { id: 'a', room: 'hall', from: 1, to: 5 } },
    { type: 'merge', rows: [{ id: 'b', room: 'hall', from: 2, to: 6 }] },
    { type: 'ready' },
  ],
};

/** Few generated programs delete a row that another one refers to. */
const WITH_REFERENCE: Program = {
  seed: 1,
  schema: { parent: {} },
  modes: ['peer'],
  steps: [
    { type: 'put', row: { id: 'a' } },
    { type: 'put', row: { id: 'b', parent: 'a' } },
    { type: 'delete', id: 'a' },
  ],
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
    const seeds = Array.from({ length: PROGRAM_COUNT }, (_, at) => at + 1);
    for (const program of [WITH_VIOLATION, WITH_REFERENCE, ...seeds]) {
      const { violations, counts } = await runModel(program);
      assert.ok(violations.length === 0, `${JSON.stringify(program)}: ${violations[0]}`);
      for (const what of Object.keys(counts)) seen.add(what);
    }
    assert.deepEqual(
      EXPECTED.filter(what => !seen.has(what)),
      [],
    );
  });
});
