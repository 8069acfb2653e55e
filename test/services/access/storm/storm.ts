import { inspect } from 'node:util';
import * as v from 'valibot';
import { isRetryable, type Tabring } from '../../../../src/index.ts';
import type { Authority } from '../../../../src/services/access/gateway/authority.ts';
import { allow, type Gateway } from '../../../../src/services/access/gateway/index.ts';
import { ROOT_KEY } from '../../../../src/services/access/gateway/records.ts';
import { parseGatewayFrame } from '../../../../src/services/access/protocol/frames.ts';
import {
  actions,
  collection,
  outbox,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { degreeOf } from '../../../support/degree.ts';
import type { StormReport } from '../../../support/storm.ts';
import { Club, type Guest, type Post, type SlowChannel } from '../club.ts';
import { CONTINUING } from '../../../support/world.ts';
import { Bystanders, openCards } from './bystanders.ts';
import { boardRules, FATES, Members, openBoard, type Board, type Fate } from './members.ts';

/** Replies that were on their way when a gateway was cut off have arrived by then. */
const IN_FLIGHT_MS = 500;
/** After the last fault, an outbox is empty within this time, although people keep joining. */
const DRAIN_MS = 45_000;
const BACKLOG_COUNT = 24;

/** `append` is not idempotent, so a write that commits twice or out of order shows in its log. */
function openLogs(store: PartitionStore, offline = false) {
  const logs = collection(store, 'logs', {
    row: v.object({ id: v.string(), numbers: v.array(v.number()) }),
  });
  const news = collection(store, 'news', { row: v.object({ id: v.string() }), offline });
  const { append } = actions(store, 'log', {
    async append(tx, number: number, { user }) {
      const before = await logs.in(tx).get(user.id);
      await logs.in(tx).put({ id: user.id, numbers: [...(before?.numbers ?? []), number] });
    },
  });
  return { logs, news, append };
}

interface Writer {
  readonly guest: Guest;
  readonly app: ReturnType<typeof openLogs>;
  readonly fate: 'stays' | 'demoted' | 'removed' | 'device-removed';
  /** What the client was told of each write. */
  readonly outcomes: string[];
  /** The length of its log, read after it had lost the right to write. */
  lengthAtLoss: number | null;
}

/** Three gateways crash, freeze and are cut off, while four clients write and read, and three of them lose their rights. Three more lose a group. Others keep joining. */
class AccessStorm extends Club {
  readonly violations = new Set<string>();
  readonly counts = {
    crashes: 0,
    partitions: 0,
    freezes: 0,
    lostLinks: 0,
    links: 0,
    committed: 0,
    denied: 0,
    admissions: 0,
    reloads: 0,
    groupWrites: 0,
    groupDenials: 0,
    merges: 0,
  };
  readonly #Authority: typeof Authority | undefined;
  readonly #apps = new Map<Tabring, ReturnType<typeof openLogs>>();
  readonly #cards = new Map<object, ReturnType<typeof openCards>>();
  readonly #boards = new Map<Gateway, Board>();
  readonly #writers: Writer[] = [];
  readonly #uses: Promise<void>[] = [];
  /** The gateway that each client has dialled last. */
  readonly #reached = new Map<Writer['fate'], Post>();
  readonly #random = this.sim.random.fork();
  /** The gateway that suffers the current fault. */
  #victim: { readonly post: Post; cutAtMs: number } | null = null;

  constructor(seed: number, control: typeof Authority | undefined) {
    super({ seed, slotCount: 2, degree: degreeOf(seed, 3), join: CONTINUING });
    this.#Authority = control;
  }

  async run(): Promise<void> {
    for (const ring of await this.joinAll(3)) await this.#serve(ring);
    this.address = (await this.#onHealthy(gateway => gateway.create())).address;
    await this.sim.sleep(3_000);
    for (const [at, fate] of (
      ['stays', 'demoted', 'removed', 'device-removed'] as const
    ).entries()) {
      await this.#addWriter(fate, at);
    }
    const bystanders = new Bystanders({
      club: this,
      dialer: async () => ({ dial: async () => this.dial(this.#anyPost()), close: () => {} }),
      violations: this.violations,
      counts: this.counts,
      onCards: call => this.#onHealthy(gateway => call(this.#cards.get(gateway) as never)),
    });
    await bystanders.start(
      await this.#onHealthy(gateway => gateway.invite({ level: 'reader', uses: 1_000 })),
    );
    const members = new Members({
      club: this,
      violations: this.violations,
      counts: this.counts,
      postOf: fate => {
        const beside = this.#writers[FATES.indexOf(fate) + 1] as Writer;
        const post = this.#reached.get(beside.fate);
        return post?.door.enter && !post.door.isDown ? post : this.#anyPost();
      },
      onHealthy: call =>
        this.#onHealthy(gateway => call(gateway, this.#boards.get(gateway) as Board)),
    });
    await members.start();
    await this.#playFaults(members);
    for (let count = 0; count < BACKLOG_COUNT; count++) this.#use(this.#writers[0] as Writer, 0, 1);
    await Promise.all(this.#uses);
    await Promise.all(this.#writers.map(writer => this.#drain(writer)));
    await bystanders.stop();
    for (const writer of this.#writers) await this.#audit(writer);
    await members.audit();
    const people = await this.#onHealthy(gateway => gateway.people.list());
    const newcomers = people.filter(
      ({ id, level }) => level !== 'visitor' && this.#writers.every(({ guest }) => guest.id !== id),
    );
    if (
      newcomers
        .map(({ id }) => id)
        .sort()
        .join() !== bystanders.admitted.toSorted().join()
    ) {
      this.violations.add(
        `7: ${bystanders.admitted.length} devices were admitted as ${newcomers.length} people`,
      );
    }
    if (!this.#Authority && this.#random.next() < 1 / 3) await members.playMerge();
  }

  async #drain({ guest, fate }: Writer): Promise<void> {
    const box = outbox(guest.client);
    await box.flush({ timeoutMs: DRAIN_MS }).catch(() => {
      const { pending, error } = box.state;
      this.violations.add(
        `6: the client that ${fate} still has ${pending.length} actions: ${String(error)}`,
      );
    });
    await this.sim.sleep(1_000);
  }

  #anyPost(): Post {
    return this.#random.pick(this.posts.filter(({ door }) => !door.isDown));
  }

  /** Checks invariant 5 on each frame. */
  override dial(post: Post): SlowChannel {
    const near = super.dial(post);
    const send = near.other.send.bind(near.other);
    this.counts.links += 1;
    near.other.send = bytes => {
      if (this.#victim?.post === post && this.sim.nowMs - this.#victim.cutAtMs > IN_FLIGHT_MS) {
        const frame = parseGatewayFrame(bytes);
        if (frame?.type === 'answer' && frame.items.length > 0) {
          this.violations.add('5: a gateway that was cut off has sent rows or a commit');
        }
      }
      send(bytes);
    };
    return near;
  }

  async #serve(ring: Tabring): Promise<void> {
    const [app, cards, board] = [openLogs(ring), openCards(ring), openBoard(ring)];
    this.#apps.set(ring, app);
    const rules = () => [
      allow(app.news, { read: 'reader' }),
      allow(cards, { read: ({ user }) => ({ who: user.id }) }),
      allow(app.append, { call: 'writer', accepts: v.number() }),
      ...boardRules(board),
    ];
    const { gateway } = await this.serve(ring, {
      rules,
      groups: { newcomers: true },
      ...(this.#Authority && { parts: { Authority: this.#Authority } }),
    });
    this.#cards.set(gateway, cards);
    this.#boards.set(gateway, board);
  }

  async #addWriter(fate: Writer['fate'], at: number): Promise<void> {
    const dial = async (): Promise<SlowChannel> => {
      const post = this.#anyPost();
      this.#reached.set(fate, post);
      return this.dial(post);
    };
    const guest = await this.admit('writer', { dialer: async () => ({ dial, close: () => {} }) });
    const writer: Writer = {
      guest,
      fate,
      app: openLogs(guest.client, (at + this.#random.next() * 2) % 2 < 1),
      outcomes: [],
      lengthAtLoss: null,
    };
    writer.app.news.where({}).observe(rows => this.#onNews(writer, rows), { onError: () => {} });
    this.#writers.push(writer);
  }

  /** Writes and reads once, some time in this span. */
  #use(writer: Writer, fromMs: number, toMs: number): void {
    const { app, outcomes } = writer;
    const use = this.sim.sleep(this.#random.between(fromMs, toMs)).then(() => {
      const number = outcomes.push('open') - 1;
      app.append(number).committed.then(
        () => (outcomes[number] = 'committed'),
        (error: { code: string }) => (outcomes[number] = error.code),
      );
      if (writer.fate.endsWith('removed')) this.#read(writer);
    });
    this.#uses.push(use);
  }

  #read(writer: Writer): void {
    // Faults and the removal make reads fail.
    writer.app.news
      .where({})
      .all()
      .then(
        rows => this.#onNews(writer, rows),
        () => {},
      );
  }

  #onNews({ guest, fate }: Writer, rows: readonly { id: string }[]): void {
    if (rows.some(({ id }) => id === guest.id)) {
      this.violations.add(`4: the client that was ${fate} has read a row of a later commit`);
    }
  }

  /** One fault for each client that loses a right, so that most losses happen while its gateway cannot hear of them. */
  async #playFaults(members: Members): Promise<void> {
    const random = this.#random;
    for (const writer of random.sample(this.#writers.slice(1), 3)) {
      for (const each of [writer, writer, this.#writers[0] as Writer]) this.#use(each, 230, 300);
      const fate = FATES[this.#writers.indexOf(writer) - 1] as Fate;
      members.use(fate, 100, 300);
      await this.sim.sleep(300);
      const open = this.posts.filter(({ door }) => !door.isDown);
      const post =
        open.find(one => one === this.#reached.get(writer.fate) && random.next() < 0.8) ??
        random.pick(open);
      const [kind, forMs] = [
        random.pick(['crashes', 'partitions', 'lostLinks', 'freezes'] as const),
        random.between(500, random.pick([2_000, 2_000, 2_000, 12_000])),
      ];
      this.counts[kind] += 1;
      this.#victim = { post, cutAtMs: Infinity };
      if (kind === 'crashes') this.crash(post);
      else if (kind === 'partitions') this.#cutOff(post);
      else if (kind === 'freezes') this.sim.freeze(post.ring, forMs);
      else this.#deafen(post);
      const loss = this.sim.sleep(random.between(0, 400)).then(() => this.#takeRights(writer));
      const groupLoss = this.sim.sleep(random.between(0, 400)).then(() => members.lose(fate));
      members.use(fate, 0, 500);
      members.use(fate, forMs, forMs + 500);
      this.#use(writer, 0, 500);
      this.#use(writer, forMs, forMs + 500);
      this.#use(this.#writers[0] as Writer, 0, forMs);
      await this.sim.sleep(forMs);
      this.sim.heal();
      this.#victim = { post, cutAtMs: Infinity };
      if (kind === 'crashes') await this.#serve(await this.sim.reload(post.ring));
      await Promise.all([loss, groupLoss]);
    }
    this.#victim = null;
  }

  #cutOff(post: Post): void {
    const victim = (this.#victim = { post, cutAtMs: this.sim.nowMs });
    this.cut(post.ring);
    // Until the replicas have spread, one peer can have a majority by itself.
    void this.sim
      .sleep(100)
      .then(() => post.ring.get(ROOT_KEY))
      .then(
        () => (victim.cutAtMs = Infinity),
        () => {},
      );
  }

  /** The gateway keeps its majority, but misses what one peer tells it. */
  #deafen({ ring }: Post): void {
    const other = this.#random.pick(
      this.posts.filter(post => !post.door.isDown && post.ring !== ring),
    );
    this.sim.block(other.ring.id, ring.id);
  }

  async #takeRights(writer: Writer): Promise<void> {
    const { guest, fate } = writer;
    await this.#onHealthy(({ people }) => {
      if (fate === 'demoted') return people.setLevel(guest.id, 'reader');
      return fate === 'removed'
        ? people.remove(guest.id)
        : people.removeDevice(guest.client.device);
    });
    const later =
      fate === 'demoted'
        ? null
        : this.#onHealthy((_, { news }) => news.put({ id: guest.id })).then(() =>
            this.#read(writer),
          );
    writer.lengthAtLoss = (await this.#logOf(writer)).length;
    await later;
  }

  async #logOf({ guest }: Writer): Promise<readonly number[]> {
    return (await this.#onHealthy((_, { logs }) => logs.get(guest.id)))?.numbers ?? [];
  }

  /** Repeats an idempotent call on a peer without a fault, until it succeeds. */
  async #onHealthy<T>(
    call: (gateway: Gateway, app: ReturnType<typeof openLogs>) => Promise<T>,
  ): Promise<T> {
    for (;;) {
      const { gateway, ring } = this.#random.pick(
        this.posts.filter(post => !post.door.isDown && post !== this.#victim?.post),
      );
      try {
        // A bystander's call may still be open when the next fault crashes this peer, and would never settle.
        const called = call(gateway, this.#apps.get(ring) as ReturnType<typeof openLogs>);
        const ended = await this.sim.whileOpen(
          ring,
          called.then(result => ({ result })),
        );
        if (ended) return ended.result;
      } catch (error) {
        if (!isRetryable(error)) throw error;
      }
    }
  }

  async #audit(writer: Writer): Promise<void> {
    const { fate, outcomes, lengthAtLoss } = writer;
    const log = await this.#logOf(writer);
    const committed = outcomes.flatMap((outcome, number) =>
      outcome === 'committed' ? number : [],
    );
    this.counts.committed += committed.length;
    this.counts.denied += outcomes.length - committed.length;
    if (log.join() !== committed.join()) {
      this.violations.add(
        `3: the client that ${fate} was told of ${committed.join()}, but its log is ${log.join()}`,
      );
    }
    if (
      outcomes.some(
        outcome => outcome !== 'committed' && (outcome !== 'denied' || fate === 'stays'),
      )
    ) {
      this.violations.add(`3: the outcomes of the client that ${fate} are ${outcomes.join()}`);
    }
    if (lengthAtLoss !== null && log.length > lengthAtLoss) {
      this.violations.add(
        `${fate === 'demoted' ? 2 : 4}: a write has committed after its client was ${fate}`,
      );
    }
  }
}

/**
 * Each violation begins with the number of its invariant: 2 rules, 3 once and in order, 4 removal, 5 no root record,
 * 6 outboxes drain, 7 one person for each admission, 8 copies, 9 writes in a lost group, 10 reads of it, 11 the
 * groups that remain, 12 groups after a merge.
 */
export async function runStorm(seed: number, control?: typeof Authority): Promise<StormReport> {
  const storm = new AccessStorm(seed, control);
  const errors: unknown[] = [];
  await storm.sim
    .drive(() => storm.run(), { withinMs: 600_000 })
    .catch((error: unknown) => errors.push(error));
  errors.push(...storm.reported, ...storm.posts.flatMap(post => post.errors));
  return {
    violations: [...storm.violations, ...errors.map(error => inspect(error))],
    counts: storm.counts,
    traceHash: storm.sim.traceHash,
  };
}
