/*
 * Each program uses only some kinds of steps: a program with all of them would seldom repeat one.
 */

import * as fc from 'fast-check';
import { MODES, ROOMS } from './program.ts';
import type { Mode, Program, Row, Schema, Step, Style, Write } from './program.ts';
import {
  files,
  ids,
  itemIds,
  listIds,
  notes,
  rooms,
  schemas,
  valuesOf,
  maybe,
  record,
  several,
  typed,
  weighted,
  yes,
  type Shape,
} from './values.ts';

const { constant, constantFrom: pick } = fc;

/** What all calls of a program have in common. */
type Flavour = { readonly isIso: boolean; readonly style?: Style };
const flavours = record<Flavour>({
  isIso: fc.boolean(),
  style: maybe(40, pick('changed', 'reactive')),
});

function callsOf({ schema, items, patches, queries }: ReturnType<typeof valuesOf>) {
  const lists = record<Row>({ id: listIds, note: maybe(50, notes) });
  const rows = weighted([4, items], [1, lists]);
  const rowWrites = weighted(
    [4, typed('insert', { row: rows })],
    [3, typed('put', { row: rows })],
    [6, typed('update', { row: weighted([9, patches], [1, lists]) })],
    [3, typed('delete', { id: ids })],
    [1, typed('increment', { id: itemIds })],
  );
  const counted = record({ id: itemIds, room: rooms, count: pick(7, 8) });
  const entries = typed('put', { row: record({ id: constant('d'), room: rooms, note: notes }) });
  const branch = maybe(70, several(weighted([3, entries], [2, rowWrites]), 1, 1));
  const claims = weighted(
    [
      3,
      typed('claim', { row: counted, tells: maybe(50, yes), won: branch, lost: maybe(50, branch) }),
    ],
    // Both branches do the same, so the action only makes sure that the row is there.
    [
      1,
      fc
        .tuple(counted, entries)
        .map(([row, own]) => ({ type: 'claim', row, won: [own], lost: [own] })),
    ],
    [1, typed('bump', { row: counted })],
  );
  const splits = typed('split', {
    query: weighted<object>(
      [3, record({ by: constant('id'), reverse: maybe(50, yes) })],
      [1, queries],
    ),
    isNamed: maybe(35, yes),
  });
  const operations = weighted(
    [15, rowWrites],
    [3, claims],
    [3, typed('increment', { id: itemIds })],
    [3, typed('tally', { id: itemIds, query: queries })],
    [1, typed('throw')],
  );
  const group = (shape: Shape = {}) =>
    record({
      type: pick('transaction', 'action'),
      operations: several(operations, 1, 3),
      deferred: maybe(25, yes),
      room: maybe(schema.hasGroups ? 50 : 0, rooms),
      ...shape,
    });
  // Two rows trade their values, which only a deferred check allows.
  const swaps = fc.tuple(items, items).map(([one, two]) => {
    const puts = (first: string, second: string) => [
      { type: 'put', row: { ...one, id: first } },
      { type: 'put', row: { ...two, id: second } },
    ];
    const base = { type: 'transaction', deferred: true, isUndoable: true };
    const steps = [puts('a', 'b'), puts('b', 'a')].map(own => ({ ...base, operations: own }));
    return [...steps, { type: 'undo' }, { type: 'redo' }];
  });
  const optimistic = maybe(25, yes);
  const wholeReads = fc.oneof(typed('sql'), typed('export'));
  const gets = typed('get', { id: ids, optimistic });
  const reads = weighted(
    [3, gets],
    [
      6,
      record({ type: pick('all', 'all', 'first', 'count', 'pages'), query: queries, optimistic }),
    ],
    [2, record({ type: pick('localRows', 'sql', 'search') })],
  );
  const writes = weighted([3, rowWrites], [1, group()]);
  const others = weighted([4, writes], [1, gets], [2, wholeReads]);
  return { rows, rowWrites, claims, splits, group, swaps, reads, writes, others };
}

/** For each kind, short sequences of steps of one tab. */
function kindsOf(values: ReturnType<typeof valuesOf>) {
  const { schema, items, queries } = values;
  const { rows, rowWrites, claims, splits, group, swaps, reads, writes, others } = callsOf(values);
  const one = (...steps: fc.Arbitrary<object>[]) => fc.oneof(...steps).map(step => [step]);
  const row = (...parts: fc.Arbitrary<object | undefined>[]) =>
    fc.tuple(...parts).map(steps => steps.flat().filter(step => step !== undefined));
  const [replace, at] = [maybe(50, yes), maybe(50, pick(1, 2))];
  const elsewhere = (step: fc.Arbitrary<object>) => step.map(own => ({ ...own, tab: 0 }));
  const children = record({ id: itemIds, list: maybe(70, listIds), parent: maybe(50, itemIds) });
  const removal = typed('delete', { id: fc.oneof(itemIds, listIds) });
  const insertion = typed('insert', { row: items });
  const replacement = typed('put', { row: items });
  const cancel = typed('cancel', { at });
  const wait = typed('wait', { ms: pick(100, 2_500, 8_000) });
  const disconnect = typed('disconnect', { isNoticed: maybe(30, yes) });
  const reconnect = typed('reconnect');
  const away = several(weighted([8, writes], [2, reads], [1, cancel], [1, wait]), 1, 5);
  const view = record({ query: queries, size: maybe(40, constant(2)), optimistic: maybe(50, yes) });
  const join = typed('live', { query: fc.oneof(queries, constant({ by: 'id' })) });
  const both = fc.tuple(listIds, notes).map(([list, note]) => ({
    type: 'transaction',
    operations: [
      { id: list, note },
      { id: 'a', room: 'hall', note },
    ].map(row => ({ type: 'put', row })),
  }));
  const calls = {
    groups: fc.oneof({ weight: 4, arbitrary: one(group()) }, { weight: 1, arbitrary: swaps }),
    undo: row(
      fc.oneof(
        group({ isUndoable: yes }),
        group({ isUndoable: yes, operations: several(replacement, 1, 2) }),
      ),
      maybe(60, elsewhere(fc.oneof(writes, replacement))),
      typed('undo'),
      several(record({ type: pick('undo', 'redo', 'redo') }), 0, 2),
    ),
    families: row(
      typed('put', { row: children }),
      typed('put', { row: children }),
      fc.oneof(removal, group({ operations: several(removal, 1, 2), isUndoable: maybe(70, yes) })),
      maybe(50, typed('undo')),
    ),
    bulk: one(
      record({ type: pick('insertAll', 'import'), rows: several(items, 1, 3), replace }),
      typed('deleteAll', { query: maybe(50, queries) }),
    ),
    files: row(
      typed('export', { isCsv: maybe(50, yes) }),
      maybe(50, fc.oneof(writes, typed('upgrade'))),
      typed('restore', { replace }),
    ),
    bursts: one(
      typed('burst', {
        writes: fc.oneof(
          several(rowWrites, 2, 5),
          several(typed('update', { row: values.patches }), 3, 5),
        ),
      }),
    ),
    races: one(
      typed('race', { write: writes, other: others, ms: fc.integer({ min: 0, max: 120 }) }),
    ),
    views: one(typed('observe', { view }), typed('rest')),
    lives: row(join, several(elsewhere(fc.oneof(group(), writes)), 1, 4)),
  };
  const events = {
    absences: row(
      disconnect,
      away,
      several(elsewhere(writes), 0, 3),
      maybe(30, fc.oneof(typed('reload'), typed('upgrade'), elsewhere(typed('upgrade')))),
      maybe(80, row(reconnect, maybe(40, row(elsewhere(writes), typed('retry', { at }))))),
    ),
    // The key of a row that is edited offline goes to another row.
    rivalries: row(
      fc.oneof(removal, replacement),
      disconnect,
      maybe(70, insertion),
      several(fc.oneof(rowWrites, writes, typed('put', { row: children })), 1, 3),
      maybe(70, elsewhere(typed('delete', { id: itemIds }))),
      elsewhere(insertion),
      reconnect,
      maybe(60, row(elsewhere(removal), typed('retry'))),
    ).map(steps => focused(steps, 'a')),
    cancellations: row(disconnect, writes, maybe(70, wait), cancel, maybe(50, wait), reconnect),
    interruptions: one(
      typed('reload'),
      typed('interrupt', {
        write: writes,
        by: pick('crash', 'cut', 'cancel'),
        ms: fc.integer({ min: 0, max: 120 }),
      }),
    ),
    upgrades: row(
      maybe(50, typed('ahead', { row: items })),
      typed('upgrade'),
      maybe(50, typed('ready')),
    ),
    oldPages: row(
      maybe(40, row(disconnect, several(writes, 1, 3))),
      elsewhere(typed('upgrade')),
      maybe(70, elsewhere(fc.oneof(typed('ready'), rowWrites))),
      reconnect,
      several(fc.oneof(writes, reads), 1, 3),
    ),
    // The files of the second network would leave with its only tab.
    merges: one(
      typed('merge', {
        rows: several(
          rows.map(own => ({ ...own, file: undefined })),
          1,
          4,
        ),
      }),
    ),
  };
  const action = (operation: fc.Arbitrary<object>) =>
    group({ type: constant('action'), operations: several(operation, 1, 1) });
  const plain = (id: fc.Arbitrary<unknown>, shape: Shape = {}) =>
    record({ id, room: constant('hall'), note: notes, ...shape });
  const editsOf = (id: fc.Arbitrary<unknown>, field: string, isItem: boolean) => {
    const own = isItem ? plain(id) : record({ id, note: notes });
    const edits = weighted(
      [2, typed('update', { row: record({ id, note: notes }) })],
      [2, typed('put', { row: own })],
      [2, typed('delete', { id })],
      [2, typed('put', { row: plain(constant('d'), { [field]: id }) })],
    );
    return weighted([3, edits], [1, action(edits)], [isItem ? 1 : 0, action(claims)]);
  };
  const rival = elsewhere(
    fc.oneof(typed('put', { row: plain(itemIds) }), typed('delete', { id: itemIds })),
  );
  const retry = maybe(30, row(rival, typed('retry')));
  const a = constant('a');
  // An edit builds on a pending one, whose commit finds other rows than its author saw.
  const dependents = weighted(
    [
      4,
      row(
        typed('delete', { id: a }),
        disconnect,
        weighted([4, action(claims)], [1, record({ type: pick('put', 'insert'), row: plain(a) })]),
        several(editsOf(a, 'parent', true), 1, 2),
        elsewhere(weighted([3, typed('put', { row: plain(a) })], [1, action(claims)])),
        maybe(20, elsewhere(typed('delete', { id: a }))),
        reconnect,
        retry,
      ).map(steps => focused(steps, 'a')),
    ],
    [
      3,
      row(
        disconnect,
        action(splits),
        several(editsOf(pick('#0', '#1', '#2'), 'list', false), 1, 2),
        several(rival, 0, 2),
        reconnect,
        retry,
      ),
    ],
    [
      schema.list?.cascades ? 3 : 0,
      row(
        constant([1, 2].map(id => ({ type: 'put', row: { id } }))),
        typed('put', { row: plain(a, { list: constant(1) }) }),
        disconnect,
        constant([
          { type: 'update', row: { id: 'a', list: 2 } },
          { type: 'delete', id: 1 },
        ]),
        maybe(70, elsewhere(typed('delete', { id: constant(2) }))),
        reconnect,
      ),
    ],
  );
  const level = maybe(65, pick('reader', 'writer', 'writer'));
  const member = typed('member', { room: pick(...ROOMS), level });
  const memberships = fc.oneof(
    row(
      maybe(
        60,
        pick(
          { type: 'live', query: { by: 'id' } },
          { type: 'observe', view: { query: { by: 'id' } } },
        ),
      ),
      member,
      maybe(50, elsewhere(replacement)),
      several(fc.oneof(writes, reads), 1, 3),
      maybe(50, typed('rest')),
    ),
    row(
      disconnect,
      away,
      member,
      maybe(30, typed('reload')),
      reconnect,
      maybe(40, row(member, typed('retry'))),
    ),
  );
  const file = typed('file', {
    id: constant('a'),
    from: maybe(30, pick(2, 2_900)),
    to: maybe(30, constant(2_950)),
  });
  const attach = record({
    type: pick('put', 'put', 'update'),
    row: record({ id: constant('a'), room: rooms, file: files }),
  });
  const attachments = fc
    .oneof(
      row(
        fc.oneof(attach, elsewhere(attach), writes),
        file,
        maybe(40, row(fc.oneof(removal, member), file)),
      ),
      row(
        disconnect,
        attach,
        maybe(50, away),
        maybe(30, typed('reload')),
        file,
        reconnect,
        elsewhere(file),
      ),
    )
    .map(steps => focused(steps, 'a'));
  return {
    start: several(typed('put', { row: items }), 2, 4),
    joins: one(join),
    dependents,
    narrowPages: row(
      maybe(30, join),
      typed('narrow', { only: pick('lists', 'items'), write: both, stays: maybe(30, yes) }),
      join,
      several(fc.oneof(writes, reads), 0, 2),
      maybe(80, reconnect),
    ),
    basic: one(rowWrites, reads),
    calls,
    events,
    features: [
      ...(schema.hasGroups ? [memberships] : []),
      ...(schema.hasFiles ? [attachments] : []),
    ],
  };
}

/** Makes most steps concern one item. */
function focused(steps: object[], focus: string | undefined): object[] {
  if (!focus) return steps;
  return JSON.parse(
    JSON.stringify(steps).replaceAll(/"(id|parent)":"[abc]"/g, `"$1":"${focus}"`),
  ) as object[];
}

function stepsOf(
  schema: Schema,
  { isIso, style }: Flavour,
  modes: readonly Mode[],
): fc.Arbitrary<Step[]> {
  const { start, joins, dependents, narrowPages, basic, calls, events, features } = kindsOf(
    valuesOf(schema, isIso),
  );
  const tabs = weighted([1, constant(0)], [5, fc.integer({ min: 1, max: modes.length })]);
  const styles = maybe(50, constant(style));
  const inOneTab = (sequence: fc.Arbitrary<object[]>) =>
    fc.tuple(sequence, tabs, styles, maybe(50, itemIds)).map(([steps, tab, style, focus]) => {
      return focused(steps, focus).map(step => ({ tab, ...(style && { style }), ...step }) as Step);
    });
  // Early, because a program with a new release skips these steps.
  const offlineTab = 1 + modes.findIndex(mode => mode.startsWith('offline'));
  const narrowed = narrowPages.map(steps => steps.map(step => ({ ...step, tab: offlineTab })));
  const depending = dependents.map(steps => steps.map(step => ({ tab: offlineTab, ...step })));
  const some = (kinds: Readonly<Record<string, fc.Arbitrary<object[]>>>, maxLength: number) =>
    fc.subarray(Object.values(kinds), { minLength: 1, maxLength });
  return fc.tuple(some(calls, 3), maybe(65, some(events, 3))).chain(([own, rare = []]) => {
    const sequences = weighted(
      [7, basic],
      ...features.map(kind => [14, kind] as const),
      ...own.map(kind => [3, kind] as const),
      ...rare.map(kind => [kind === events.merges ? 1 : 3, kind] as const),
    );
    const lists = constant([1, 2].map(id => ({ type: 'put', row: { id } })));
    return fc
      .tuple(
        maybe(70, inOneTab(lists)),
        start,
        maybe(35, inOneTab(joins)),
        maybe(offlineTab > 0 ? 20 : 0, narrowed),
        maybe(offlineTab > 0 ? 70 : 0, depending),
        // The sequences of these features are long.
        features.length > 0
          ? several(inOneTab(sequences), 3, 6)
          : several(inOneTab(sequences), 4, 12),
      )
      .map(
        ([first = [], second, third = [], fourth = [], fifth = [], rest]) =>
          [...first, ...second, ...third, ...fourth, ...fifth, ...rest.flat()] as Step[],
      );
  });
}

const modeLists = weighted(
  ...[5, 4, 1].map(
    (weight, at) =>
      [weight, several(pick(...MODES, 'offline peer', 'offline client'), at + 1, at + 1)] as const,
  ),
);

/** The group's field cannot be renamed, and a unique index would have to include it. */
function withGroups({ unique: _unique, renamed, ...schema }: Schema): Schema {
  return { ...schema, hasGroups: true, ...(renamed && renamed !== 'room' && { renamed }) };
}

/** Few programs have groups, so each of them ends with a client that follows a commit in its own. */
const LIVE_IN_GROUPS: readonly Step[] = [
  { tab: 1, type: 'reconnect' },
  { type: 'live', query: { by: 'id' } },
  { tab: 0, type: 'put', row: { id: 'a', room: 'hall', count: 1 } },
];

/** Checks the entry of each write, and takes one of the last three back after every second write. */
function withHistory({ schema, steps, ...program }: Program): Program {
  let count = 0;
  const recorded = steps.flatMap((step): Step[] => {
    if (!/^(insert|put|update|increment|delete|transaction|action)$/.test(step.type)) return [step];
    const { tab, style, ...write } = step;
    const place = tab === undefined ? {} : { tab };
    const own: Step = {
      ...place,
      ...(style && { style }),
      type: 'recorded',
      write: write as Write,
    };
    if (++count % 2 === 1) return [own];
    return [own, { ...(count % 4 === 0 && { tab: 0 }), type: 'revert', at: count % 3 }];
  });
  return { ...program, schema: { ...schema, hasHistory: true }, steps: recorded };
}

export async function generate(seed: number): Promise<Program> {
  const [hasGroups, hasFiles] = [seed % 9 === 2, seed % 8 === 3];
  const programs = fc.tuple(schemas, flavours, modeLists).chain(([plain, flavour, given]) => {
    const schema = {
      ...(hasGroups ? withGroups(plain) : plain),
      ...(hasFiles && { hasFiles }),
      ...(seed % 27 === 2 && { readsAll: true }),
    };
    const client = given[0]!.replace('peer', 'client') as Mode;
    const modes = hasGroups || hasFiles ? given.with(0, client) : given;
    return stepsOf(schema, flavour, modes).map(steps => ({ schema, modes, steps }));
  });
  const [program] = await fc.sample(fc.noBias(programs), { seed, numRuns: 1 });
  // Both make a program several times slower, so their share is fixed.
  const [hasReplicas, hasBallast] = [seed % 10 === 0, seed % 100 === 55];
  const whole = {
    seed,
    ...(hasReplicas && { hasReplicas }),
    ...(hasBallast && { hasBallast }),
    ...program!,
    steps: [...program!.steps, ...(hasGroups ? LIVE_IN_GROUPS : [])],
  };
  return seed % 7 === 3 ? withHistory(whole) : whole;
}
