import { expect } from 'chai';
import type {
  RangeOptions,
  RangePage,
  Tabring,
  TransactionPartition,
  Value,
} from '../../src/index.ts';
import { until } from '../support/promises.ts';
import { expectCode, tabringCodeOf } from '../support/errors.ts';
import { restoredStubs } from '../support/stubs.ts';
import { join, leaveAll, pair } from './rings.ts';

/** Chosen so that UTF-16 would order the last two the other way round. */
const SORT_KEYS = ['a', 'a.b', 'a/', 'a/b', 'a0', 'b', 'ü', '\uffff', '😀'];

/** As the comments of an example have it. */
function inWords(value: unknown): string {
  return Array.isArray(value) ? `[${value.map(one => `'${one}'`).join(', ')}]` : String(value);
}

async function fill(ring: Tabring, name = 'room'): Promise<void> {
  const room = ring.partition<number>(name);
  await Promise.all(SORT_KEYS.map((sortKey, i) => room.put(sortKey, i)));
}

function keysOf({ entries }: RangePage<unknown>): string[] {
  return entries.map(([sortKey]) => sortKey);
}

describe('partitions in one page', function () {
  this.timeout(30_000);
  const stubs = restoredStubs();
  afterEach(leaveAll);

  it('take more new rows in one transaction than it has keys, and report them as one commit', async () => {
    const a = await join();
    const rows = Array.from({ length: 600 }, (_, i) => [`row/${1_000 + i}`, i] as const);
    const reports: number[] = [];
    const stop = a.partition('room').observe({}, changes => reports.push(changes.length));
    await until(() => reports.length > 0);
    await a.transaction(tx => tx.partition('room').insertAll(rows));
    await until(() => reports.length > 1);
    stop();
    expect(reports).to.deep.equal([0, 600]);
    expect((await a.partition('room').range({ limit: 1_000 })).entries).to.deep.equal(rows);
    let runCount = 0;
    const again = a.transaction(tx => {
      runCount += 1;
      tx.put('other', 1);
      tx.partition('room').insertAll([['new', 0], rows[7]!]);
    });
    expect([await tabringCodeOf(again), runCount]).to.deep.equal(['conflict', 1]);
    expect(await a.get('other')).to.equal(undefined);
    expect(await a.partition('room').get('new')).to.equal(undefined);
  });

  it('refuse rows for insertAll that repeat, are too many, or are used otherwise in the transaction', async () => {
    const a = await join();
    const rows = (count: number, value: Value = 0): [string, Value][] =>
      Array.from({ length: count }, (_, i) => [`${i}`, value]);
    const works: ((room: TransactionPartition) => unknown)[] = [
      room => room.insertAll([...rows(2), ...rows(1)]),
      room => room.insertAll(rows(4_097)),
      room => room.insertAll(rows(9, new Uint8Array(2 ** 19))),
      room => room.insertAll([['', 0]]),
      room => [room.insertAll(rows(1)), room.insertAll([['more', 0]])],
      room => [room.insertAll(rows(2)), room.put('1', 0)],
      room => room.get('1').then(() => room.insertAll(rows(2))),
      room => room.range().then(() => room.insertAll(rows(2))),
    ];
    for (const work of works) {
      const running = a.transaction(tx => work(tx.partition('room')));
      await expectCode(running, 'invalid-argument', String(work));
    }
    expect((await a.partition('room').range()).entries).to.deep.equal([]);
  });

  it('keep values by their sort keys, apart from keys and other partitions', async () => {
    const [a, b] = await pair();
    const room = a.partition('room');
    expect(room.name).to.equal('room');
    expect(await room.get('x')).to.equal(undefined);
    await room.put('x', { text: 'hello' });
    expect(await b.partition('room').get('x')).to.deep.equal({ text: 'hello' });
    expect(await b.partition('rooms').get('x')).to.equal(undefined);
    expect(await b.get('x')).to.equal(undefined);
    await b.partition('room').delete('x');
    expect(await room.get('x')).to.equal(undefined);
    expect(await room.range()).to.deep.equal({ entries: [], next: null });
  });

  it('give ranges in the order of the bytes of their sort keys', async () => {
    const ring = await join();
    await fill(ring);
    const room = ring.partition<number>('room');
    const all = await room.range();
    expect(all).to.deep.equal({ entries: SORT_KEYS.map((key, i) => [key, i]), next: null });
    const cases: [RangeOptions, string[]][] = [
      [{ from: 'a/', to: 'b' }, ['a/', 'a/b', 'a0']],
      [{ from: 'a/', to: 'b', reverse: true }, ['a0', 'a/b', 'a/']],
      [{ prefix: 'a/' }, ['a/', 'a/b']],
      [{ prefix: 'a', from: 'a.c', to: 'z' }, ['a/', 'a/b', 'a0']],
      [{ after: 'ü' }, ['\uffff', '😀']],
      [{ after: 'a.b', reverse: true }, ['a']],
      [{ prefix: '😀' }, ['😀']],
      [{ from: 'b', to: 'a' }, []],
      [{ to: '' }, []],
    ];
    for (const [range, expected] of cases) {
      expect(keysOf(await room.range(range)), JSON.stringify(range)).to.deep.equal(expected);
    }
  });

  it('give pages that neither repeat nor skip a row, in both directions', async () => {
    const ring = await join();
    await fill(ring);
    for (const reverse of [false, true]) {
      const seen: string[] = [];
      const sizes: number[] = [];
      let after: string | null = null;
      do {
        const page: RangePage = await ring
          .partition('room')
          .range({ limit: 3, reverse, ...(after !== null && { after }) });
        sizes.push(page.entries.length);
        seen.push(...keysOf(page));
        after = page.next;
      } while (after !== null);
      expect(sizes, 'the last page says that it is the last').to.deep.equal([3, 3, 3]);
      expect(seen).to.deep.equal(reverse ? SORT_KEYS.toReversed() : SORT_KEYS);
    }
  });

  it('show a transaction what it has written itself, page by page', async () => {
    const ring = await join();
    await fill(ring);
    const [first, second] = await ring.transaction(async tx => {
      const room = tx.partition<number>('room');
      room.delete('a');
      room.delete('a/');
      room.put('a.c', 100);
      room.put('z', 200);
      expect(await room.get('a')).to.equal(undefined);
      expect(await room.get('a.c')).to.equal(100);
      const page = await room.range({ limit: 3 });
      return [page, await room.range({ after: page.next ?? '', limit: 4 })];
    });
    expect(keysOf(first)).to.deep.equal(['a.b', 'a.c', 'a/b']);
    expect(keysOf(second)).to.deep.equal(['a0', 'b', 'z', 'ü']);
    const stored = keysOf(await ring.partition('room').range());
    expect(stored).to.deep.equal(['a.b', 'a.c', 'a/b', 'a0', 'b', 'z', 'ü', '\uffff', '😀']);
  });

  it('run a transaction again when a range that it has read has changed, and only then', async () => {
    const ring = await join();
    await fill(ring);
    const runsWith = async (meanwhile: () => Promise<void>): Promise<number> => {
      let runCount = 0;
      await ring.transaction(async tx => {
        const { entries } = await tx.partition('room').range({ from: 'a', to: 'b', limit: 3 });
        if (++runCount === 1) await meanwhile();
        tx.put('count', entries.length);
      });
      return runCount;
    };
    const room = ring.partition<number>('room');
    expect(await runsWith(() => room.put('a+', 1)), 'a new row').to.equal(2);
    expect(await runsWith(() => room.put('a+', 2)), 'another value').to.equal(2);
    expect(await runsWith(() => room.delete('a+')), 'one less').to.equal(2);
    expect(await runsWith(() => room.put('a0', 1)), 'behind the page').to.equal(1);
    expect(await runsWith(() => room.put('c', 1)), 'outside of the range').to.equal(1);
    expect(await runsWith(() => ring.partition('other').put('a+', 1))).to.equal(1);
  });

  it('tell observers of a range what is there, and then what each commit changes in it', async () => {
    const ring = await join();
    await fill(ring);
    const room = ring.partition<number>('room');
    const calls: unknown[] = [];
    const stopping = new AbortController();
    const told = (count: number): Promise<void> => until(() => calls.length >= count);
    const stop = room.observe({ prefix: 'a/' }, changes => calls.push(changes));
    room.observe({ from: 'x' }, () => undefined, { signal: stopping.signal });
    await told(1);
    await ring.transaction(tx => {
      tx.partition('room').put('a/c', 10);
      tx.partition('room').delete('a/b');
      tx.partition('room').put('b', 11);
    });
    await told(2);
    await room.put('a', 12);
    await room.put('a/c', 13);
    await told(3);
    stop();
    stopping.abort();
    await room.put('a/c', 14);
    await room.put('x', 15);
    const row = (sortKey: string, value: number | undefined, version: number) => {
      return { sortKey, value, version, isGap: false };
    };
    expect(calls).to.deep.equal([
      [row('a/', 2, 1), row('a/b', 3, 1)],
      [row('a/c', 10, 1), row('a/b', undefined, 2)],
      [row('a/c', 13, 2)],
    ]);
    await expectCode(() => room.observe({ from: 1 as never }, () => undefined), 'invalid-argument');
    await expectCode(() => room.observe({}, null as never), 'invalid-argument');
  });

  it('do what the example of their documentation says', async () => {
    const page = await (await fetch('/docs/build/values.md')).text();
    const [, example = ''] = /## Partitions[^]*?```js\n([^]*?)```/.exec(page) ?? [];
    const expected = [...example.matchAll(/console\.log\(.*\); \/\/ (.*)/g)].map(
      ([, text]) => text,
    );
    const library = new URL('/src/index.ts', location.href).href;
    const source = example
      .replace("'tabring'", `'${library}'`)
      .replace('my-rooms', `rooms-${crypto.randomUUID()}`);
    const lines: string[] = [];
    stubs.replace(console, 'log', (...values) => lines.push(values.map(inWords).join(' ')));
    await new Promise<void>((resolve, reject) => {
      addEventListener('example-done', () => resolve(), { once: true });
      const script = document.createElement('script');
      script.type = 'module';
      script.textContent = `${source}\ndispatchEvent(new Event('example-done'));`;
      script.onerror = () => reject(new Error('the example does not load'));
      document.head.append(script);
    });
    expect(lines).to.deep.equal(expected);
    expect(lines).to.have.length(3);
  });

  it('refuse what is no name, sort key or range, and say why', async () => {
    const ring = await join();
    const room = ring.partition('room');
    const long = 'x'.repeat(961);
    for (const name of ['', 'x'.repeat(1_025), '\ud800', 1 as never]) {
      await expectCode(() => ring.partition(name), 'invalid-argument');
    }
    for (const sortKey of ['', long, '\ud800', null as never]) {
      await expectCode(() => room.put(sortKey, 1), 'invalid-argument');
      await expectCode(() => room.get(sortKey), 'invalid-argument');
      const inside = ring.transaction(tx => tx.partition('room').delete(sortKey));
      await expectCode(inside, 'invalid-argument');
    }
    const ranges = [{ limit: 0 }, { limit: 1_001 }, { limit: 1.5 }, { from: 1 }, { to: long }];
    for (const range of [...ranges, { after: null }, { prefix: '\ud800' }, { reverse: 1 }, null]) {
      await expectCode(() => room.range(range as never), 'invalid-argument');
    }
    await expectCode(() => room.put('x', (() => 1) as never), 'invalid-argument');
    await room.put('x'.repeat(960), 1);
    expect(keysOf(await room.range())).to.deep.equal(['x'.repeat(960)]);
  });
});
