import { setTimeout as sleep } from 'node:timers/promises';
import * as v from 'valibot';
import { untilTrue } from '../scripts/lab/processes.ts';
import { codeOf } from '../src/kit/errors.ts';
import type { Client } from '../src/services/access/client/index.ts';
import { collection, outbox } from '../src/services/collections/index.ts';
import { WAIT_MS, withMember } from './access-member.ts';
import { processorMs } from './processor-time.ts';
import { spread } from './quantile.ts';
import { table, tell, whole } from './table.ts';

export interface AudienceSizes {
  readonly visitorCount: number;
  readonly writerCount: number;
  readonly seconds: number;
}

const NEWS_COUNT = 20;

function open(client: Client) {
  const row = v.object({ id: v.number(), text: v.string() });
  const [news, scores] = [
    collection(client, 'news', { row }),
    collection(client, 'scores', { row }),
  ];
  return {
    news,
    scores,
    lists: [news.where({}).orderBy('id', { reverse: true }), scores.where({})],
  };
}

/** Visitors watch the latest news and a table of scores. Each writer adds news and changes its score, by turns. */
class Audience {
  readonly failures = new Map<unknown, number>();
  readonly writeMs: number[] = [];
  /** For each update of the news: how long ago the write of the first row began that the visitor had not seen. */
  readonly delayMs: number[] = [];
  /** The rows that each visitor shows in the two lists; null before the first answer. */
  readonly pages: (readonly object[] | null)[][] = [];
  /** When the write of each row of the news began. */
  readonly #startMs: number[] = [];

  watch(client: Client): void {
    client.on('statuschange', () => client.status === 'offline' && this.#fail('lost link'));
    const page: (readonly object[] | null)[] = [null, null];
    let latest = -1;
    this.pages.push(page);
    for (const [at, list] of open(client).lists.entries()) {
      const show = (rows: readonly { readonly id: number }[]): void => {
        page[at] = rows;
        const id = rows[0]?.id ?? -1;
        if (at > 0 || id <= latest) return;
        this.delayMs.push(performance.now() - (this.#startMs[latest + 1] ?? NaN));
        latest = id;
      };
      list.observe(show, {
        size: at === 0 ? NEWS_COUNT : 1_000,
        onError: error => this.#fail(error),
      });
    }
  }

  /** Does not wait for one write before the next, so a slow gateway gets the same load. */
  async write(client: Client, id: number, seconds: number, offsetMs: number): Promise<void> {
    client.on('statuschange', () => client.status === 'offline' && this.#fail('lost link'));
    const { news, scores } = open(client);
    const once = async (count: number): Promise<void> => {
      await sleep(offsetMs + count * 1_000);
      const [startMs, text] = [performance.now(), `write ${count} of the writer ${id}`];
      const options = { timeoutMs: 10_000 };
      await (
        (count + id) % 2 === 0
          ? news.insert({ id: this.#startMs.push(startMs) - 1, text }, options)
          : scores.put({ id, text }, options)
      ).catch((error: unknown) => this.#fail(error));
      this.writeMs.push(performance.now() - startMs);
    };
    await Promise.all(Array.from({ length: seconds }, (_, count) => once(count)));
  }

  #fail(error: unknown): void {
    const code = codeOf(error) ?? error;
    this.failures.set(code, (this.failures.get(code) ?? 0) + 1);
  }
}

/** The exit code is 1 if a call fails, or a visitor misses a row. */
export function measure({ visitorCount, writerCount, seconds }: AudienceSizes): Promise<string> {
  return withMember(async member => {
    const audience = new Audience();
    const { pages, failures } = audience;
    const untilAll = (isRight: (page: (typeof pages)[number]) => boolean) =>
      untilTrue(
        () => pages.filter(isRight).length,
        count => count === visitorCount,
        WAIT_MS,
      );
    await member.connect(visitorCount, 'visitor', client => audience.watch(client));
    await untilAll(page => !page.includes(null));
    const writers = await member.connect(writerCount, 'writer');
    const [startMs, usedMs] = [performance.now(), processorMs(member.pid)];
    await Promise.all(
      writers.map((client, id) => audience.write(client, id, seconds, (1_000 * id) / writerCount)),
    );
    const cores = (processorMs(member.pid) - usedMs) / (performance.now() - startMs);
    // A write that has timed out stays in its outbox.
    await Promise.all(writers.map(client => outbox(client).flush({ timeoutMs: WAIT_MS })));
    tell('the writes have ended');
    const { lists } = open(writers[0] as Client);
    const read = lists.map((list, at) => list.page({ size: at === 0 ? NEWS_COUNT : 1_000 }));
    const truth = JSON.stringify((await Promise.all(read)).map(({ rows }) => rows));
    const rightCount = await untilAll(page => JSON.stringify(page) === truth);
    if (failures.size > 0 || rightCount < visitorCount) process.exitCode = 1;
    const failed = [...failures].map(([code, count]) => `${count} ${String(code)}`).join(', ');
    return table(
      [
        `${whole(visitorCount)} visitors, ${writerCount} writes a second, ${seconds} s`,
        'result',
        'target',
      ],
      [
        ['failed calls and lost links', failed || '0', '0'],
        ['visitors that show both lists as they are at the end', whole(rightCount), 'all'],
        ['a write', spread(audience.writeMs), ''],
        ['from a write to the list of a visitor', spread(audience.delayMs), ''],
        ['processor time of the always-on peer', `${cores.toFixed(2)} cores`, ''],
      ],
    );
  });
}
