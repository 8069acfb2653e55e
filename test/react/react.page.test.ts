import { expect } from 'chai';
import { createElement, StrictMode, useMemo, useState, type ReactNode } from 'react';
import { createRoot, type Root } from 'react-dom/client';
import type { Grants } from '../../src/apps/grants/index.ts';
import { createBackup } from '../../src/apps/backup/index.ts';
import { collection, outbox, Presence, UndoManager } from '../../src/services/collections/index.ts';
import { openFiles } from '../../src/services/files/index.ts';
import { Tabring, type JoinOptions } from '../../src/index.ts';
import {
  useBackup,
  useBroadcast,
  useConsumer,
  useDrive,
  useFiles,
  useGrants,
  useManager,
  useOutbox,
  usePlayer,
  usePresence,
  useQueue,
  useRing,
  useRow,
  useRows,
  useSearch,
  useSites,
  useUndo,
  useWebCache,
} from '../../src/react/index.ts';
import { MemoryStore as PeerMemory } from '../../src/runtime/store/memory-store.ts';
import { queue } from '../../src/services/queues/index.ts';
import { testPicture } from '../../src/services/streams/index.ts';
import { MemoryStore } from '../services/collections/memory-store.ts';
import { task, tasksOf, until, untilEqual } from '../services/collections/tasks.ts';
import { join, leaveAll, pair } from '../api/rings.ts';

describe('the hooks for React', () => {
  let root: Root | undefined;
  let page: HTMLElement;
  let network: string;

  function show(component: () => ReactNode): void {
    page = document.body.appendChild(document.createElement('main'));
    root = createRoot(page);
    root.render(createElement(StrictMode, null, createElement(component)));
  }

  const isShown = (text: string) => untilEqual(() => page.textContent, text);

  beforeEach(() => void (network = `react-${crypto.randomUUID()}`));
  afterEach(() => {
    root?.unmount();
    page.remove();
    return leaveAll();
  });

  it('wait for a secret that is undefined, instead of opening the open network', async () => {
    await join({ network });
    let signIn: (secret: string) => void = () => {};
    const seen = new Set<string>();
    show(() => {
      const [secret, set] = useState<string>();
      signIn = set;
      const { ring, error } = useRing({ network, secret, store: 'memory' });
      const text = error?.message ?? ring?.status ?? 'waiting';
      seen.add(text);
      return text;
    });
    await isShown('waiting');
    await join({ network }); // A join of the hook would have begun before this one.
    signIn('a secret');
    await isShown('alone');
    expect([...seen]).to.deep.equal(['waiting', 'alone']);
  });

  it('show the rows of a query that is made anew each time, and stop with their component', async () => {
    const store = new MemoryStore();
    const tasks = tasksOf(store);
    await tasks.insert(task('a'));
    await tasks.insert(task('b', { owner: 'bob' }));
    let setOwner: (owner: string) => void = () => {};
    let drawCount = 0;
    show(() => {
      const [owner, set] = useState('ann');
      setOwner = set;
      drawCount += 1;
      const { rows, isLoading, error } = useRows(tasks.where({ owner }), { size: 2 });
      const { row } = useRow(tasks, 'a');
      if (error !== null) return String(error);
      return `${isLoading ? 'loading' : rows.map(({ id }) => id).join()} ${row?.title ?? ''}`;
    });
    await isShown('a Task a');
    await tasks.insert(task('c'));
    await isShown('a,c Task a');
    await tasks.update('a', { title: 'Other' });
    await isShown('a,c Other');
    setOwner('bob');
    await isShown('b Other');
    expect(drawCount).to.be.below(40);
    root?.unmount();
    expect(store.observerCount, 'the collection observes its schema and reunions').to.equal(2);
  });

  it('consume a queue with the latest handler, and play a broadcast, until they are unmounted', async () => {
    const ring = await join();
    const media = testPicture(ring);
    let stopped: Promise<void> | undefined;
    let states = (): string => '';
    show(() => {
      const [text, setText] = useState('');
      const jobs = useQueue<string>(ring, 'jobs');
      const consumer = useConsumer(jobs, { work: ({ body }) => setText(text + body) }).value;
      const broadcast = useBroadcast(ring, 'talk', media, { height: 90 }).value;
      const player = usePlayer(ring, 'talk').value;
      stopped = consumer?.stopped;
      states = () => `${broadcast?.state} ${player?.state}`;
      return `${states()} ${text}`;
    });
    await queue(ring, 'jobs').send('a');
    await isShown('live playing a');
    await queue(ring, 'jobs').send('b');
    await isShown('live playing ab');
    root?.unmount();
    await stopped;
    expect(states()).to.equal('ended ended');
    for (const track of media.getTracks()) track.stop();
  });

  it('run one manager until its last component is unmounted', async () => {
    const { managerOf } = await import('../../src/services/management/index.ts');
    const ring = await join();
    const Zone = ({ zone }: { zone: string }): string => {
      const { value, error } = useManager(ring, { zone, builtIns: false, attributes: () => ({}) });
      return error ? 'refused ' : `${value !== null && value === managerOf(ring)} `;
    };
    let setZones: (zones: string[]) => void = () => {};
    show(() => {
      const [zones, set] = useState(['a', 'a']);
      setZones = set;
      return zones.map((zone, key) => createElement(Zone, { zone, key }));
    });
    await isShown('true true ');
    const manager = managerOf(ring);
    setZones(['a', 'b']);
    await isShown('true refused ');
    expect(managerOf(ring)).to.equal(manager);
    root?.unmount();
    expect(manager?.isClosed).to.equal(true);
  });

  it('filter by the member of a list, and have the rows of an offline copy in the first frame', async () => {
    const ring = await join({ network, store: 'indexeddb' });
    const open = () => collection<{ id: string; tags: string[] }>(ring, 'bills', { offline: true });
    const bills = open();
    for (const id of 'abc') await bills.insert({ id, tags: id === 'b' ? [] : ['food'] });
    const frames: string[] = [];
    const List = (): string => {
      const own = useMemo(open, []);
      const { rows, isLoading } = useRows(own.where({ tags: { has: 'food' } }, { scan: true }));
      frames.push(isLoading ? 'loading' : rows.map(({ id }) => id).join());
      return frames.at(-1)!;
    };
    show(List);
    await isShown('a,c');
    root?.render('away');
    await isShown('away');
    await bills.update('b', { tags: ['fuel', 'food'] });
    await outbox(ring).flush();
    await bills.localRows();
    frames.length = 0;
    root?.render(createElement(List));
    await isShown('a,b,c');
    expect(frames[0]).to.equal('a,b,c');
  });

  it('have the rows of the list that they replace in the first frame, but none that nothing follows', async () => {
    const tasks = tasksOf(new MemoryStore());
    await tasks.insert(task('a'));
    const firsts = new Map<string, string>();
    const List = ({ name }: { name: string }): string => {
      const { rows, isLoading } = useRows(tasks.where({}));
      const text = isLoading ? 'loading' : rows.map(({ id }) => id).join();
      if (!firsts.has(name)) firsts.set(name, text);
      return `${name} ${text}`;
    };
    show(() => null);
    for (const name of ['first', 'second', '', 'third']) {
      root?.render(name && createElement(List, { name, key: name }));
      await isShown(name && `${name} a`);
    }
    expect([...firsts.values()]).to.deep.equal(['loading', 'a', 'loading']);
  });

  it('wait for the options of a ring, and give errors a code and a message', async () => {
    let setOptions: (options: JoinOptions | null) => void = () => {};
    show(() => {
      const [options, set] = useState<JoinOptions | null>(null);
      setOptions = set;
      const { ring, error } = useRing(options);
      return error
        ? `${error.code} ${error.message.includes('network')}`
        : ring
          ? 'joined'
          : 'waiting';
    });
    await isShown('waiting');
    setOptions({ network: '' });
    await isShown('invalid-argument true');
    setOptions({ network, store: 'memory' });
    await isShown('joined');
    setOptions(null);
    await isShown('waiting');
  });

  it('keep rows and their identity while a larger page loads', async () => {
    const tasks = tasksOf(new MemoryStore());
    await tasks.insertAll(['a', 'b', 'c'].map(id => task(id)));
    let setSize: (size: number) => void = () => {};
    const firsts: unknown[] = [];
    show(() => {
      const [size, set] = useState(2);
      setSize = set;
      const { rows, hasMore } = useRows(tasks.where({}), { size });
      if (firsts.length + rows.length > 0) firsts.push(rows[0]);
      return `${rows.map(({ done }) => done).join()} ${hasMore} ${useRow(tasks, undefined).isLoading}`;
    });
    await isShown('false,false true false');
    setSize(3);
    await isShown('false,false,false false false');
    await tasks.update('b', { done: true });
    await isShown('false,true,false false false');
    expect(new Set(firsts).size).to.equal(1);
  });

  it('never show the ring or the hits of another secret', async () => {
    const accounts = { ann: tasksOf(new MemoryStore()), bob: tasksOf(new MemoryStore()) };
    await accounts.ann.insert(task('a'));
    const secrets = new Map<Tabring, string>();
    const drawn = new Set<string>();
    let signIn: (secret: 'bob') => void = () => {};
    show(() => {
      const [secret, set] = useState<'ann' | 'bob'>('ann');
      signIn = set;
      const { ring } = useRing({ network, secret, store: 'memory', onObstacle: () => {} });
      if (ring && !secrets.has(ring)) secrets.set(ring, secret);
      const { rows } = useSearch(accounts[secret], 'task');
      drawn.add(`${secret} ${rows.length}`);
      return `${ring && secrets.get(ring)} ${rows.length}`;
    });
    await isShown('ann 1');
    signIn('bob');
    await isShown('bob 0');
    expect(drawn).not.to.include('bob 1');
  });

  it('open files and their apps, close them at an unmount, and leave no lock with the ring', async () => {
    const ring = await Tabring.join({ network });
    const locks = async (): Promise<unknown[]> => {
      const { held = [], pending = [] } = await navigator.locks.query();
      return [...held, ...pending].filter(({ name }) =>
        name?.startsWith(`${ring.storagePrefix}files`),
      );
    };
    const first = await openFiles(ring, { space: 5e6 });
    const { passphrase } = await createBackup(first, { account: 'ann' });
    void first.close();
    const { id } = await (await openFiles(ring)).add(new Uint8Array(5_000));
    let use: () => Promise<unknown> = async () => {};
    show(() => {
      const files = useFiles(ring, { authorize: () => true }).value;
      const team = useDrive(files, 'team', { onError: () => {} }).value;
      const sites = useSites(files).value;
      const backup = useBackup(files, { account: 'ann', passphrase }).value;
      const cache = useWebCache(files, { prefixes: ['/tiles/'] }).value;
      use = () => Promise.all([files!.blob(id), team!.list(), sites!.list(), backup!.snapshots()]);
      return `${Boolean(team && sites && backup && cache)} ${String(useFiles(ring, { space: 1 }).error)}`;
    });
    await isShown(
      'true FilesError: the files of this ring are open with another space: omit it, or close them first',
    );
    await use();
    root?.unmount();
    expect(await use().catch(error => error.code)).to.equal('closed');
    expect(await locks(), 'the locks of the remaining handle').to.have.length.above(0);
    await ring.leave();
    expect(await locks()).to.deep.equal([]);
  });

  it('show why there are no rows', async () => {
    const tasks = tasksOf(new MemoryStore());
    show(() => String(useRows(tasks.where({ title: 'x' })).error));
    await until(
      () => page.textContent.includes('no index of tasks serves this query'),
      () => page.textContent,
    );
  });

  it('show what a search finds, and what there is to undo', async () => {
    const store = new MemoryStore();
    const [tasks, undo] = [tasksOf(store), new UndoManager(store)];
    let setText: (text: string) => void = () => {};
    show(() => {
      const [text, set] = useState('');
      setText = set;
      const { rows } = useSearch(tasks, text);
      const { canUndo, canRedo } = useUndo(undo);
      const isNothing = useUndo(null).canUndo || useSearch(null, 'x').rows.length > 0;
      return `${rows.map(({ id }) => id).join()} ${canUndo} ${canRedo} ${isNothing}`;
    });
    await undo.transaction(tx => tasks.in(tx).insert(task('a', { title: 'Water the plants' })));
    await isShown(' true false false');
    setText('plants');
    await isShown('a true false false');
    await undo.undo();
    await isShown(' false true false');
    await undo.redo();
    await isShown('a true false false');
    setText(' ');
    await isShown(' true false false');
    await tasks.close();
  });

  it('show who else is here while they are mounted', async () => {
    const [here, there] = await pair();
    const mine = new Presence(here, 'room', { name: 'Ann' });
    const yours = new Presence(there, 'room', { name: 'Bob' });
    const stop = yours.listen(() => {});
    show(() => {
      const others = usePresence(mine);
      return `${usePresence(null).length} ${others.map(({ state }) => state.name).join()}`;
    });
    await isShown('0 Bob');
    const isSeen = (count: number) => untilEqual(() => yours.others.length, count);
    await isSeen(1);
    root?.unmount();
    await isSeen(0);
    stop();
  });

  it('open the grants and the outbox, and close the grants with their component', async () => {
    let grants: Grants | null = null;
    show(() => {
      const { ring } = useRing({ network, store: 'memory' });
      grants = useGrants(ring).value;
      return `${grants?.key.length} ${useOutbox(ring).status}`;
    });
    await isShown('43 online');
    expect(await grants!.list()).to.deep.equal([]);
    const close = grants!.close.bind(grants);
    let closeCount = 0;
    grants!.close = () => (closeCount++, close());
    root?.unmount();
    expect(closeCount).to.equal(1);
  });

  it('wait for a ring, and then show what it has', async () => {
    const tasks = tasksOf(new MemoryStore());
    await tasks.insert(task('a'));
    show(() => {
      const { ring } = useRing({ network, store: 'memory' });
      const { rows } = useRows(ring && tasks.where({}));
      const { row } = useRow(ring && tasks, 'a');
      return `${rows.length} ${row?.id}`;
    });
    await isShown('0 undefined');
    await isShown('1 a');
  });

  it('let a write finish that was called just before the unmount', async () => {
    const ring = await join();
    let save = (): Promise<{ name: string }> | undefined => undefined;
    show(() => {
      const { value: home } = useDrive(useFiles(ring).value, 'home');
      save = () => home?.write('/last.txt', 'text');
      return home ? 'open' : 'opening';
    });
    await isShown('open');
    const saved = save();
    root?.unmount();
    expect((await saved)?.name).to.equal('last.txt');
  });

  it('join a ring once for all components, and leave it with the last', async () => {
    const rings = new Set<Tabring>();
    const Part = (): ReactNode => {
      const { ring, error } = useRing({ network, store: 'memory' });
      if (ring) rings.add(ring);
      return error === null ? (ring?.status ?? 'joining') : String(error);
    };
    show(() => [createElement(Part, { key: 1 }), createElement(Part, { key: 2 })]);
    await isShown('alonealone');
    expect(rings.size).to.equal(1);
    const [ring] = rings;
    root?.unmount();
    expect(ring?.status).to.equal('alone');
    await until(() => ring?.status === 'left');
  });

  it('join once with a store that each render creates, and follow one that is replaced', async () => {
    const stores = [new PeerMemory(), new PeerMemory()];
    const [inline, replaced] = [new Set<Tabring>(), new Set<Tabring>()];
    let choose: (at: number) => void = () => {};
    show(() => {
      const [at, set] = useState(0);
      choose = set;
      const a = useRing({ network: `${network}-a`, store: new PeerMemory() }).ring;
      const b = useRing({ network: `${network}-b`, store: stores[at] }).ring;
      if (a) inline.add(a);
      if (b) replaced.add(b);
      return `${a && inline.size} ${b && replaced.size}`;
    });
    await isShown('1 1');
    choose(1);
    await isShown('1 2');
  });

  it('tell why a ring cannot be joined', async () => {
    show(() => String(useRing({ network: '' }).error));
    await until(
      () => page.textContent.startsWith('TabringError'),
      () => page.textContent,
    );
  });
});
