import { isDeepStrictEqual } from 'node:util';
import type { Tabring } from '../../../../src/index.ts';
import { sharedTime } from '../../../../src/kit/time/index.ts';
import { queue, topic, type Queue } from '../../../../src/services/queues/index.ts';
import type { Random } from '../../../../src/simulation/index.ts';
import { append, codeOf } from '../world.ts';

const KEYS = ['a', 'b', 'c', 'd', 'e'];
const TICK_MS = 2_000;
/** The fault `drift` moves right clocks by up to a second, and wrong clocks are off by two minutes at least. */
const [DELAY_MS, EXPIRES_MS, SKEW_MS] = [3_000, 100_000, 2_000];
const WRONG_MS = 60_000;
const RETRIES = { attempts: 4, retryDelayMs: 20 } as const;

/** Errors after which a message must not be stored, and those after which it may be. */
const REFUSED = new Set<unknown>(['busy', 'timeout', 'no-majority', 'conflict']);
const UNSURE = new Set<unknown>([
  'outcome-unknown',
  'store-full',
  'store-failed',
  'store-lost',
  'left',
]);

/** `flaky` fails its first attempt, and `bad` all of them. */
type Body = { readonly number: number; readonly kind: 'good' | 'flaky' | 'bad' };

type Sent = Body & {
  readonly key: string;
  readonly tab: number;
  /** Messages with the same sender and key keep their order even if their calls overlap. Null for other messages. */
  readonly sender: number | null;
  readonly hasId: boolean;
  /** The true time before which it must not be handled. */
  readonly dueMs: number;
  /** How many messages had been sent when its call resolved. All later ones of its key must follow it. */
  storedAt: number;
  outcome: 'stored' | 'refused' | 'unsure';
};

type Page = {
  readonly name: number;
  readonly stages: readonly Queue<Body>[];
};

const orders = (ring: Tabring): Queue<Body> => queue(ring, 'orders', { lanes: 2, ...RETRIES });
const bills = (ring: Tabring): Queue<Body> => queue(ring, 'bills', RETRIES);

/**
 * Two queues in a row and a topic. The first stage logs each order and passes it on. The second one
 * logs it again and publishes every third, which a subscription handles by `work`. It also logs the ticks of a
 * repeating job.
 */
export class Pipeline {
  readonly counts = {
    stored: 0,
    unsure: 0,
    failedAttempts: 0,
    repeatedWork: 0,
    deadLetters: 0,
    ticks: 0,
    /** Pairs of messages from two tabs whose order was checked. */
    orderedPairs: 0,
    /** 1 if a tab was alone with a wrong clock. Its clock is the shared time then, which jobs and expiry follow. */
    wrongSharedTime: 0,
  };
  readonly #random: Random;
  readonly #trueMs: () => number;
  readonly #expiresMs: number;
  readonly #early = new Set<number>();
  readonly #sent: Sent[] = [];
  readonly #expiring = new Set<number>();
  readonly #paged = new Set<number>();
  readonly #pages = new Map<Tabring, Page>();
  #jobStartMs = 0;
  #isPaused = false;

  /** `expiresMs`: longer than any message can wait, so that none may expire. */
  constructor(random: Random, trueMs: () => number, expiresMs = EXPIRES_MS) {
    this.#expiresMs = expiresMs;
    this.#random = random;
    this.#trueMs = trueMs;
  }

  async startJob(ring: Tabring): Promise<void> {
    const body = { number: -1, kind: 'good' } as const;
    await bills(ring).repeating.set('tick', { cron: `*/${TICK_MS / 1_000} * * * * *`, body });
    this.#jobStartMs = this.#trueMs();
  }

  /** Lets the orders pile up until the audit. Only in a backlog can one sender's message overtake another's. */
  async pause(ring: Tabring): Promise<void> {
    this.#isPaused = true;
    await orders(ring).pause();
  }

  /** Sends a stored message with an id again, from any tab. */
  async repeatId(ring: Tabring): Promise<void> {
    const stored = this.#sent.filter(({ hasId, outcome }) => hasId && outcome === 'stored');
    for (const { number, kind, key } of this.#random.sample(stored, 1)) {
      // The audit finds a second copy.
      await codeOf(orders(ring).send({ number, kind }, { key, id: `#${number}` }));
    }
  }

  /** What every page runs. */
  async open(ring: Tabring): Promise<void> {
    this.#watchTime(ring);
    const alerts = topic<Body>(ring, 'alerts');
    const pager = await subscribe(ring, 'pager');
    const onFailure = (): number => (this.counts.failedAttempts += 1);
    orders(ring).transact(
      async ({ key, body, attempt }, tx) => {
        if (this.#trueMs() < this.#sent[body.number]!.dueMs - SKEW_MS) this.#early.add(body.number);
        await append(tx, `first ${key}`, body.number);
        bills(ring).in(tx).send(body, { key });
        if (body.kind === 'bad' || (body.kind === 'flaky' && attempt === 1)) throw new Error('bad');
      },
      { onFailure },
    );
    bills(ring).transact(async ({ key, body, subject, sentAtMs }, tx) => {
      if (subject === 'tick') return append(tx, 'ticks', sentAtMs);
      await append(tx, `second ${key}`, body.number);
      if (isAlert(body.number)) await alerts.in(tx).publish('bill', body, { key });
    });
    const page = ({ body }: { body: Body }): Promise<void> => {
      if (this.#paged.has(body.number)) this.counts.repeatedWork += 1;
      this.#paged.add(body.number);
      return new Promise(resolve => ring.after(150, resolve));
    };
    pager.work(page, { concurrency: 4 });
    const stages = [orders(ring), bills(ring), pager];
    this.#pages.set(ring, { name: this.#pages.size, stages });
  }

  #watchTime(ring: Tabring): void {
    const time = sharedTime(ring);
    const check = async (): Promise<void> => {
      await time.ready();
      const isWrong = Math.abs(time.now() - this.#trueMs()) > WRONG_MS;
      if (isWrong && ring.status === 'alone') this.counts.wrongSharedTime = 1;
    };
    time.on('step', () => void check());
    ring.on('statuschange', () => void check());
    void check();
  }

  isOpen(ring: Tabring): boolean {
    return this.#pages.has(ring);
  }

  /** Sends one message, in one of the ways that there are. */
  async send(ring: Tabring): Promise<void> {
    const [random, tab] = [this.#random, this.#pages.get(ring)!];
    const kind = random.pick(['bad', 'flaky', 'flaky', ...Array(17).fill('good')]) as Body['kind'];
    const [body, key] = [{ number: this.#sent.length, kind }, random.pick(KEYS)];
    const way = random.pick(['plain', 'plain', 'plain', 'id', 'delayed', 'transaction']);
    const isInTransaction = way === 'transaction';
    const sender = way === 'delayed' || isInTransaction ? null : tab.name;
    const dueMs = way === 'delayed' ? this.#trueMs() + DELAY_MS : 0;
    const sent: Sent = {
      ...body,
      key,
      tab: tab.name,
      sender,
      hasId: way === 'id',
      dueMs,
      storedAt: Infinity,
      outcome: 'unsure',
    };
    this.#sent.push(sent);
    const options = {
      key,
      ...(way === 'delayed' && { delayMs: DELAY_MS }),
      ...(random.next() < 0.5 && { expiresMs: this.#expiresMs }),
    };
    if ('expiresMs' in options) this.#expiring.add(body.number);
    const send = () =>
      orders(ring).send(body, { ...options, ...(way === 'id' && { id: `#${body.number}` }) });
    const code = await codeOf(
      isInTransaction ? ring.transaction(tx => orders(ring).in(tx).send(body, options)) : send(),
    );
    if (code === 'no error' && way !== 'delayed') sent.storedAt = this.#sent.length;
    if (code === 'no error') sent.outcome = 'stored';
    else if (REFUSED.has(code)) sent.outcome = 'refused';
    else if (!UNSURE.has(code)) {
      throw new Error(`a send failed with ${String(code)}`, { cause: code });
    }
    if (way === 'id' && sent.outcome !== 'refused') await codeOf(send());
  }

  /** Compares the logs with what was sent. Null while messages wait, or the ring has not healed. */
  async auditIfEmpty(ring: Tabring): Promise<string[] | null> {
    try {
      if (this.#isPaused) await orders(ring).resume();
      await bills(ring).repeating.remove('tick');
      // Stages are counted in order, so no message slips through.
      for (const stage of this.#pages.get(ring)!.stages) {
        if ((await stage.stats()).waiting > 0) return null;
      }
      return await this.#audit(ring);
    } catch (error) {
      const { code } = error as { code?: string };
      if (REFUSED.has(code) || code === 'outcome-unknown') return null;
      throw error;
    }
  }

  async #audit(ring: Tabring): Promise<string[]> {
    const faults = [...this.#early].map(number => `message ${number} was handled early`);
    faults.push(...(await this.#auditTicks(ring)));
    const dead = (await orders(ring).dead.list({ limit: 1_000 })).map(
      ({ message }) => message.body.number,
    );
    const missing: number[] = [];
    let [doneCount, alertCount] = [0, 0];
    for (const key of KEYS) {
      const read = async (stage: string) => (await ring.get<number[]>(`${stage} ${key}`)) ?? [];
      const [first, second] = [await read('first'), await read('second')];
      const paged = [...this.#paged].filter(number => this.#sent[number]!.key === key);
      const compare = (what: string, found: number[], expected: number[]): unknown =>
        isDeepStrictEqual(found, expected) ||
        faults.push(`${what} of ${key} is ${found.join()}, not ${expected.join()}`);
      compare('the second stage', second, first);
      compare('the pager', paged, first.filter(isAlert));
      faults.push(...this.#auditKey(key, first, dead, missing), ...this.#auditOrder(first));
      doneCount += first.length;
      alertCount += first.filter(isAlert).length;
    }
    const stats = await orders(ring).stats();
    if (stats.done !== doneCount || stats.dead !== dead.length) {
      faults.push(
        `${stats.done} done and ${stats.dead} dead are counted, not ${doneCount} and ${dead.length}`,
      );
    }
    if (stats.expired > 0 && this.counts.wrongSharedTime === 0) {
      faults.push(`${stats.expired} fresh messages have expired`);
    }
    if (missing.length > stats.expired) faults.push(`the messages ${missing.join()} are missing`);
    const { done } = await this.#pages.get(ring)!.stages.at(-1)!.stats();
    if (done !== alertCount) faults.push(`the pager has got ${done} alerts, not ${alertCount}`);
    this.counts.deadLetters = dead.length;
    for (const { outcome } of this.#sent) if (outcome !== 'refused') this.counts[outcome] += 1;
    return faults;
  }

  /** The last occurrences may not have been sent when the job was removed. */
  async #auditTicks(ring: Tabring): Promise<string[]> {
    const ticks = ((await ring.get<number[]>('ticks')) ?? []).sort((a, b) => a - b);
    this.counts.ticks = ticks.length;
    if (this.counts.wrongSharedTime > 0) return [];
    const isRight = (atMs: number, i: number): boolean =>
      atMs === ticks[0]! + i * TICK_MS && atMs <= this.#trueMs() + SKEW_MS;
    const isFirstRight = Math.abs((ticks[0] ?? this.#jobStartMs) - this.#jobStartMs) < 2 * TICK_MS;
    return isFirstRight && ticks.every(isRight) ? [] : [`the job has ticked at ${ticks.join()}`];
  }

  /** A message that was stored before another one was sent must be handled first, whichever tabs sent them. */
  #auditOrder(log: readonly number[]): string[] {
    const handled = log.map(number => this.#sent[number]!);
    return handled.flatMap((early, i) =>
      handled.slice(i + 1).flatMap(late => {
        if (early.storedAt <= late.number && early.tab !== late.tab) this.counts.orderedPairs += 1;
        if (late.storedAt > early.number) return [];
        return `message ${early.number} has overtaken message ${late.number}`;
      }),
    );
  }

  /** Adds the stored messages to `missing` that must be counted as expired. */
  #auditKey(
    key: string,
    log: readonly number[],
    dead: readonly number[],
    missing: number[],
  ): string[] {
    const faults: string[] = [];
    const lastOf = new Map<number, number>();
    for (const { number, kind, sender, outcome } of this.#sent.filter(one => one.key === key)) {
      const [right, wrong] = kind === 'bad' ? [dead, log] : [log, dead];
      const count = right.filter(one => one === number).length;
      if (outcome === 'stored' && count === 0 && this.#expiring.has(number)) {
        missing.push(number);
        continue;
      }
      const allowed = { stored: [1], refused: [0], unsure: [0, 1] }[outcome];
      if (!allowed.includes(count)) {
        faults.push(`${outcome} message ${number} has ended ${count} times`);
      }
      if (wrong.includes(number)) faults.push(`${kind} message ${number} has ended the wrong way`);
      if (sender === null || outcome !== 'stored' || kind === 'bad') continue;
      if (log.indexOf(number) < (lastOf.get(sender) ?? -1)) {
        faults.push(`message ${number} is out of order`);
      }
      lastOf.set(sender, log.indexOf(number));
    }
    return faults;
  }
}

function isAlert(number: number): boolean {
  return number % 3 === 0;
}

async function subscribe(ring: Tabring, name: string): Promise<Queue<Body>> {
  for (;;) {
    try {
      return await topic<Body>(ring, 'alerts').subscribe(name, RETRIES);
    } catch (error) {
      const { code } = error as { code?: string };
      if (code === 'left' || (!REFUSED.has(code) && !UNSURE.has(code))) throw error;
      await new Promise<void>(resolve => ring.after(500, resolve));
    }
  }
}
