/*
 * Programs as applications have them, for the compiler alone: they import the built package.
 */

/** Written against the types of release 0.1.0: it has to compile as it is, whatever they become. */
export const RELEASED = `
import {
  Tabring,
  TabringError,
  type CommitObserver,
  type Observer,
  type RequestHandler,
  type RingSet,
  type Transaction,
  type Value,
} from 'tabring';
import { RingView, TabRing } from 'tabring/elements';
import { RingOverviewElement, SimulatedRing } from 'tabring/elements/simulation';
import { Simulation } from 'tabring/simulation';

export const classes = [TabringError, RingView, TabRing, Simulation, RingOverviewElement];

export function draw(view: RingView): void {
  view.source = new SimulatedRing(new Simulation({ seed: 1 }));
}

export async function use(): Promise<Value | undefined> {
  const ring: Tabring = await Tabring.join({ network: 'consumer' });
  const element: TabRing | null = document.querySelector('tab-ring');
  // @ts-expect-error: options are checked
  void Tabring.join({ nettwork: 'consumer' });
  return element === null ? undefined : ring.get('key');
}

export const observer: Observer = (value, version, { isGap }) => void [value, version, isGap];
export const commits: CommitObserver = changes => void changes.map(({ key, value }) => [key, value]);
export const handler: RequestHandler = async payload => payload;

/** A stand-in for tests, and types made of those of methods. */
export class FakeRing implements Pick<Tabring, 'get' | 'put' | 'request' | 'send'> {
  readonly values = new Map<string, Value>();
  async get(key: string): Promise<Value | undefined> {
    return this.values.get(key);
  }
  async put(key: string, value: Value): Promise<void> {
    this.values.set(key, value);
  }
  async request(_peer: string, payload: Value): Promise<Value> {
    return payload;
  }
  async send(_peer: string, _payload: Value): Promise<void> {}
}
export type Stored = Parameters<Tabring['put']>[1];
export type Read = Awaited<ReturnType<Tabring['get']>>;
export const read = (found: Read): Value | undefined => found;
export const stored: Stored = { a: [1, null, new Uint8Array()] };

export async function transfer(ring: Tabring): Promise<number> {
  const put: (key: string, value: Value) => Promise<void> = ring.put.bind(ring);
  const get: (key: string) => Promise<Value | undefined> = key => ring.get(key);
  await put('copy', (await get('original')) ?? null);
  const { text } = (await ring.get('greeting')) as { text: string };
  const tags: RingSet = ring.set('tags');
  await tags.add(text);
  ring.observe('greeting', observer);
  ring.observe(['a', 'b'], commits);
  ring.handle(handler);
  ring.handle(async payload => (payload as number) * 2);
  const reply: Value = await ring.request(ring.id, { question: text });
  await store(ring, 'reply', reply);
  return ring.transaction(async (tx: Transaction) => {
    const [from = 0, to = 0] = (await tx.getAll(['a', 'b'])) as (number | undefined)[];
    tx.put('a', from - 10);
    tx.set('tags').add('moved');
    return to;
  });
}

function store<T extends Value>(ring: Tabring, key: string, value: T): Promise<void> {
  return ring.put(key, value);
}
`;

/** Values of an interface go in, and come out with their type. */
export const TYPED = `
import type { Tabring, Value } from 'tabring';

interface Task {
  title: string;
  due?: number;
  readonly labels: readonly string[];
  parts: Task[];
  photo: Uint8Array | null;
}

interface Dated {
  title: string;
  due: Date;
}

export async function use(ring: Tabring, task: Task, dated: Dated): Promise<void> {
  await ring.put('task', task);
  await ring.put('tasks', [task, { ...task, title: 'another' }]);
  await ring.put('board', { tasks: { first: task }, count: 1 });
  const found: Task | undefined = await ring.get<Task>('task');
  found?.labels.includes('home');
  ring.observe<Task>('task', value => value?.parts.length);
  ring.observe('task', (value: Task | undefined) => value?.parts.length);
  ring.observe<Task>(['task', 'other'], changes => changes[0]?.value?.title);
  await ring.transaction(async tx => {
    const read = await tx.get<Task>('task');
    const [first] = await tx.getAll<Task>(['task', 'other']);
    if (read && first) tx.put('task', { ...read, title: first.title });
    tx.set<Task>('all').add(task);
  });
  const set = ring.set<Task>('all');
  await set.add(task);
  const titles: string[] = (await set.values()).map(({ title }) => title);
  await ring.send(ring.id, task);
  await ring.broadcast(task);
  await ring.group('tasks').publish(task);
  ring.handle((asked: Task) => asked.parts[0] ?? asked);
  const reply: Task = await ring.request<Task, Task>(ring.id, task);
  const answer: Task = await ring.request<Task>(ring.id, { id: titles[0] ?? reply.title });
  await ring.put('answer', answer);

  const unknown: Value | undefined = await ring.get('task');
  await ring.put('unknown', unknown ?? null);
  // @ts-expect-error: nothing says that a task is stored there
  const guessed: Task | undefined = await ring.get('task');
  // @ts-expect-error: a date cannot be stored
  await ring.put('dated', dated);
  // @ts-expect-error: neither can a function
  await ring.put('call', { call: () => guessed });
  // @ts-expect-error: nor nothing at all
  await ring.put('nothing', undefined);
  // @ts-expect-error: nor a map
  await ring.put('map', new Map([['a', 1]]));
  // @ts-expect-error: also in a transaction
  await ring.transaction(tx => tx.put('dated', dated));
}
`;

/** Collections know the fields of their rows from the validator. */
export const COLLECTIONS = `
import * as v from 'valibot';
import { collection, exportFile, importFile, sql, type PartitionStore } from 'tabring/collections';
import { testNetwork } from 'tabring/testing/page';

export async function use(ring: PartitionStore, file: File): Promise<void> {
  const tasks = collection(ring, 'tasks', {
    row: v.object({ id: v.string(), due: v.string(), done: v.optional(v.boolean(), false) }),
    indexes: { agenda: ['done', 'due'] },
    search: ['due'],
  });
  const done: boolean = (await tasks.insert({ id: 'a', due: '2027-01-01' })).done;
  await tasks.update('a', { done: !done });
  await ring.transaction(async tx => void (await tasks.in(tx).delete('a')));
  const { rows, end } = await tasks.where({ done, due: { from: '2027' } }).orderBy('due').page();
  const due: string | undefined = rows[0]?.due;
  await ring.transaction(tx => tasks.in(tx).where({ done }).orderBy('due', 'asc').all());
  await tasks.where({ done }).orderBy('due', 'desc').all();
  for (const one of [tasks, collection<{ id: number; name: string }>(ring, 'people')]) {
    await exportFile(one, { format: 'csv' });
  }
  tasks.where({ done }).observe(([first]) => first?.due === due, { size: 1 });
  await importFile(tasks, file, { columns: { Due: 'due', Total: null } });
  const [counted] = await sql<{ n: number }>\`SELECT count(*) AS n FROM \${tasks}\`;
  const n: number | undefined = counted?.n;
  // @ts-expect-error: the validator wants a text
  await tasks.insert({ id: 'b', due: n });
  // @ts-expect-error: there is no such field
  tasks.where({ owner: end });
  // @ts-expect-error: nor an index of it
  collection(ring, 'tasks', { row: v.object({ id: v.string() }), indexes: { x: ['owner'] } });

  await collection(ring, 'any', { indexes: { x: ['owner'] } }).insert({ id: 1, owner: [true] });
  const typed = collection<{ id: string; n: number }>(ring, 'typed', { offline: true });
  const count: number | undefined = (await typed.get('a'))?.n;
  // @ts-expect-error: the type of the rows holds without a validator too
  await typed.insert({ id: count });
  const net = await testNetwork();
  collection(await (await net.person()).join({ network: 'a' }), 'any');
}
`;

/** The elements in JSX, with the types of React 18 and 19 alike. */
export const REACT = `
import { useRef, type JSX } from 'react';
import type { Tabring } from 'tabring';
import { type RingView, type TabRing } from 'tabring/elements';
import type { Collection } from 'tabring/collections';
import { useRow, useRows } from 'tabring/react';
${'client/elements collections/elements collections/elements/ring-data collections/elements/ring-history drive/elements elements/simulation links/elements management/elements sites/elements streams/elements views/elements'.replaceAll(/\S+/g, "import 'tabring/$&';")}

/** Fails with the names of the elements that have no JSX type. */
export const untyped: never[] = [] as Exclude<keyof HTMLElementTagNameMap, keyof JSX.IntrinsicElements>[];

export function Titles({ tasks }: { tasks: Collection<{ id: string; title: string }> }) {
  const { rows, isLoading } = useRows(tasks.where({ title: { prefix: 'a' } }), { size: 5 });
  const { row } = useRow(tasks, 'a');
  return <p title={row?.title}>{isLoading ? '…' : rows.map(({ title }) => title)}</p>;
}

export function Board({ ring }: { ring?: Tabring }) {
  const element = useRef<TabRing>(null);
  const view = useRef<RingView>(null);
  return (
    <tab-ring
      ref={element}
      key="board"
      className="board"
      network="board"
      replication-degree="3"
      store="memory"
      onringready={event => event.ring.put('hello', 'world')}
      onringerror={event => console.log(event.error.code)}
      onClick={() => element.current?.retry()}
    >
      <ring-view ref={view} ring={ring} onpeerselect={event => event.type}></ring-view>
      <ring-store keys={['a']}></ring-store>
      <ring-log lines-max={5} paused></ring-log>
      <ring-status></ring-status>
      <ring-outbox ring={ring} describe={({ name }) => name}></ring-outbox>
      <ring-data ring={ring} editable></ring-data>
      <ring-history describe={({ author }) => author}></ring-history>
      <ring-transaction phaseMs={500}></ring-transaction>
      {/* @ts-expect-error: properties are checked */}
      <tab-ring network={5}></tab-ring>
      {/* @ts-expect-error: and so are names */}
      <tab-rings></tab-rings>
    </tab-ring>
  );
}
`;

/** Vue's tools check a tag of a template against the `$props` of its entry in `GlobalComponents`. */
export const VUE = `
import type { GlobalComponents } from 'vue';
import type { Tabring } from 'tabring';
import { englishTexts, setTexts, type Texts } from 'tabring/elements';
${'client/elements collections/elements collections/elements/ring-data collections/elements/ring-history drive/elements elements/simulation links/elements management/elements sites/elements streams/elements views/elements'.replaceAll(/\S+/g, "import 'tabring/$&';")}

/** Fails with the names of the elements that have no type. */
export const untyped: never[] = [] as Exclude<keyof HTMLElementTagNameMap & \`\${string}-\${string}\`, keyof GlobalComponents>[];

type Props<Tag extends keyof GlobalComponents> = GlobalComponents[Tag] extends new () => { $props: infer P } ? P : never;

export const joining: Props<'tab-ring'> = {
  class: 'board',
  network: 'board',
  ringRole: 'guest',
  replicationDegree: '3',
  mayFound: 'false',
  onRingready: event => event.ring.put('hello', 'world'),
};
export const outbox = (ring: Tabring): Props<'ring-outbox'> => ({ ring, describe: ({ name }) => name });
// @ts-expect-error: properties are checked
export const role: Props<'tab-ring'> = { ringRole: 'gust' };
// @ts-expect-error: and so are events
export const view: Props<'ring-view'> = { onPeerselect: event => event.ring };

export const whole: Texts = { ...englishTexts, 'missing.title': { few: '{count}', other: '{count}' } };
// @ts-expect-error: the keys of texts are checked
setTexts('de', { 'status.joind': 'Verbunden' });
`;
