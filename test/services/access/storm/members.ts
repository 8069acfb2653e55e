import * as v from 'valibot';
import { isRetryable } from '../../../../src/index.ts';
import { allow, type Gateway, type Rule } from '../../../../src/services/access/gateway/index.ts';
import { encodeFrame, type Call } from '../../../../src/services/access/protocol/frames.ts';
import {
  actions,
  collection,
  outbox,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import type { Club, Guest, Post, SlowChannel } from '../club.ts';

const Item = v.object({
  id: v.string(),
  team: v.string(),
  file: v.optional(v.object({ id: v.string(), size: v.number() })),
});
/** The content of a file that members ask for only in a group that they have lost. */
const CONTENT = 'the bytes of a later attachment';
/** Gateways read all users again within this time after a merge. */
const MERGE_MS = 120_000;

export function openBoard(store: PartitionStore, offline = false) {
  const items = collection(store, 'items', {
    row: Item,
    indexes: { byTeam: ['team'] },
    files: ['file'],
    offline,
  });
  const { add } = actions(store, 'board', {
    add: (tx, item: v.InferOutput<typeof Item>) => items.in(tx).insert(item),
  });
  return { items, add };
}

export type Board = ReturnType<typeof openBoard>;

export function boardRules({ items, add }: Board): Rule[] {
  return [
    allow(items, { group: 'team', read: 'reader', insert: 'writer' }),
    allow(add, { group: 'team', reads: 'groups', call: 'writer', accepts: Item }),
  ];
}

export type Fate = 'leaves' | 'is-removed' | 'is-demoted';
export const FATES: readonly Fate[] = ['leaves', 'is-removed', 'is-demoted'];

export interface MemberPorts {
  readonly club: Club;
  readonly violations: Set<string>;
  readonly counts: { groupWrites: number; groupDenials: number; merges: number };
  /** The gateway that this member dials next. */
  postOf(fate: Fate): Post;
  /** Repeats an idempotent call on a peer without a fault. */
  onHealthy<T>(call: (gateway: Gateway, board: Board) => Promise<T>): Promise<T>;
}

interface Member {
  readonly fate: Fate;
  readonly guest: Guest;
  readonly board: Board;
  readonly isOffline: boolean;
  readonly writes: { readonly id: string; readonly team: string; outcome: Promise<string> }[];
  /** Texts that were stored in a group after the member had lost it. */
  readonly forbidden: string[];
  /** Its rows in the group that it has lost, read after the loss. */
  idsAtLoss: readonly string[] | null;
  shown: readonly string[];
  /** Sends a call that the library would not make. */
  sendRaw(call: Call): void;
}

/** Three people who write in two groups. Each loses the right to write in the first one, and keeps the second one. */
export class Members {
  readonly #ports: MemberPorts;
  readonly #random: Club['sim']['random'];
  readonly #all = new Map<Fate, Member>();
  readonly #uses: Promise<unknown>[] = [];
  #teams = { lost: '', kept: '' };
  #count = 0;
  #file = { id: '', size: 0 };

  constructor(ports: MemberPorts) {
    this.#ports = ports;
    this.#random = ports.club.sim.random.fork();
  }

  async start(): Promise<void> {
    const { onHealthy } = this.#ports;
    const create = async () => (await onHealthy(({ groups }) => groups.create())).id;
    this.#teams = { lost: await create(), kept: await create() };
    const invitations = await Promise.all(
      Object.values(this.#teams).map(id =>
        onHealthy(({ groups }) => groups.invite(id, { level: 'writer', uses: FATES.length })),
      ),
    );
    await Promise.all(FATES.map(fate => this.#add(fate, invitations)));
    const { guest, board } = this.#all.get('is-demoted') as Member;
    this.#file = await guest.client.files.add(new Blob([CONTENT]));
    await board.items.insert({ id: 'original', team: this.#teams.lost, file: this.#file });
    await outbox(guest.client).flush();
  }

  /** Writes in both groups and reads, some time in this span. */
  use(fate: Fate, fromMs: number, toMs: number): void {
    const member = this.#all.get(fate) as Member;
    const { sim } = this.#ports.club;
    const use = sim.sleep(this.#random.between(fromMs, toMs)).then(() => {
      for (const team of Object.values(this.#teams)) void this.#write(member, team);
      this.#read(member);
    });
    this.#uses.push(use);
  }

  async lose(fate: Fate): Promise<void> {
    const member = this.#all.get(fate) as Member;
    const { club, onHealthy } = this.#ports;
    const [{ lost }, { id, keys }] = [this.#teams, member.guest];
    await onHealthy(async gateway => {
      if (fate === 'is-demoted') return gateway.groups.setLevel(lost, id, 'reader');
      if (fate === 'is-removed') return gateway.groups.remove(lost, id);
      // In another tab, so that the gateway of the first one hears of it late.
      const via = club.posts.filter(post => post.gateway === gateway);
      const { client } = await club.connect({ keys, via });
      await client.groups.leave(lost).finally(() => void client.close());
    });
    const later = fate === 'is-demoted' ? null : this.#storeLater(member, lost);
    member.idsAtLoss = await this.#idsOf(member, lost);
    await later;
  }

  async audit(): Promise<void> {
    const { club, counts, violations, onHealthy } = this.#ports;
    await Promise.all(this.#uses);
    const { items } = (this.#all.get('is-demoted') as Member).board;
    const blob = await repeated(() => items.file('original', 'file'));
    if ((await club.sim.external(blob.text())) !== CONTENT) {
      violations.add('11: a member has not got the attachment of a row');
    }
    for (const member of this.#all.values()) {
      const { fate, writes, idsAtLoss } = member;
      const outcomes = await Promise.all(writes.map(({ outcome }) => outcome));
      for (const [name, team] of Object.entries(this.#teams)) {
        const own = writes.flatMap((write, at) =>
          write.team === team ? { ...write, outcome: outcomes[at] } : [],
        );
        const told = own.filter(({ outcome }) => outcome === 'committed').map(({ id }) => id);
        const stored = await this.#idsOf(member, team);
        counts.groupWrites += told.length;
        counts.groupDenials += own.length - told.length;
        const expected = name === 'kept' ? ['committed'] : ['committed', 'denied'];
        if (own.some(({ outcome }) => !expected.includes(String(outcome)))) {
          violations.add(
            `11: the member who ${fate} got ${own.map(each => each.outcome).join()} in the ${name} group`,
          );
        }
        if (stored.join() !== told.sort().join()) {
          violations.add(`3: the member who ${fate} was told of other commits than are stored`);
        }
        if (name === 'lost' && stored.some(id => !idsAtLoss?.includes(id))) {
          violations.add(`9: a write has committed in a group after its member ${fate}`);
        }
      }
      const { lost, kept } = this.#teams;
      const team = { in: fate === 'is-demoted' ? [lost, kept] : [kept] };
      const rows = await onHealthy((_, { items }) => items.where({ team }).all());
      const ids = rows.map(({ id }) => id).sort();
      await club
        .until(() => member.shown.join() === ids.join(), 30_000)
        .catch(() =>
          violations.add(`11: the member who ${fate} sees other rows than those of its groups`),
        );
    }
  }

  /**
   * One peer continues alone, and the network reunites. Meanwhile one side takes the second group from two members, and
   * the other side promotes them, so that the rows of their memberships conflict.
   */
  async playMerge(): Promise<void> {
    const { club, counts, violations } = this.#ports;
    const random = this.#random;
    const open = club.posts.filter(({ door }) => !door.isDown);
    const [apart, main] = random.sample(open, 2) as [Post, Post];
    await club.sim.sleep(10_000); // Until the replicas have spread.
    club.cut(apart.ring);
    await club.until(() => apart.ring.missing?.canContinue === true, 120_000);
    await apart.ring.continueWithout({ forGood: random.next() < 0.5 });
    await club.until(() => apart.gateway.status === 'needs-review');
    const [removed, demoted, stays] = random.sample([...this.#all.values()], 3) as [
      Member,
      Member,
      Member,
    ];
    const { kept } = this.#teams;
    const [strict, lenient] = random.sample([apart, main], 2) as [Post, Post];
    for (const { guest } of [removed, demoted]) {
      await repeated(() => lenient.gateway.groups.setLevel(kept, guest.id, 'admin'));
    }
    await repeated(() => strict.gateway.groups.remove(kept, removed.guest.id));
    await repeated(() => strict.gateway.groups.setLevel(kept, demoted.guest.id, 'reader'));
    await repeated(() => apart.gateway.resume());
    club.sim.heal();
    await club.until(
      () => open.every(({ ring }) => ring.lineage.id === main.ring.lineage.id),
      MERGE_MS,
    );
    counts.merges += 1;
    const levels = () =>
      [removed, demoted, stays].map(({ guest }) => guest.client.user.groups[kept]).join();
    const isSettled = async (): Promise<boolean> => {
      if (main.gateway.status === 'needs-review') await repeated(() => main.gateway.resume());
      return (
        levels() === ',reader,writer' &&
        [removed, demoted, stays].every(({ guest }) => guest.client.status === 'online')
      );
    };
    await club
      .until(isSettled, MERGE_MS)
      .catch(() => violations.add(`12: the levels after a merge are ${levels()}`));
    await this.#storeLater(removed, kept);
    const outcomes = [removed, demoted, stays].map(async member => {
      const box = outbox(member.guest.client);
      const outcome = this.#write(member, kept);
      const stop = club.environment.after(
        30_000,
        () => void violations.add(`6: after a merge, an outbox is ${box.state.status}`),
      );
      return outcome.finally(stop);
    });
    const codes = (await Promise.all(outcomes)).join();
    if (codes !== 'denied,denied,committed') {
      violations.add(`12: the writes after a merge were ${codes}`);
    }
  }

  async #add(fate: Fate, invitations: readonly { readonly secret: string }[]): Promise<void> {
    const { club, postOf, violations } = this.#ports;
    const forbidden: string[] = [];
    let channel: SlowChannel | undefined;
    const dial = async (): Promise<SlowChannel> => {
      const near = (channel = club.dial(postOf(fate)));
      const send = near.other.send.bind(near.other);
      near.other.send = bytes => {
        if (forbidden.some(text => Buffer.from(bytes).includes(text))) {
          const what = Buffer.from(bytes).includes(CONTENT) ? 'a piece of a file' : 'a row';
          violations.add(`10: the member who ${fate} has been sent ${what} of a later commit`);
        }
        send(bytes);
      };
      return near;
    };
    const isOffline = this.#random.next() < 0.5;
    const guest = await club.connect({ dialer: async () => ({ dial, close: () => {} }) });
    for (const invitation of invitations) await repeated(() => guest.client.accept(invitation));
    const board = openBoard(guest.client, isOffline);
    const member: Member = {
      fate,
      guest,
      board,
      isOffline,
      writes: [],
      forbidden,
      idsAtLoss: null,
      shown: [],
      sendRaw: call => {
        if (guest.client.status !== 'online') return;
        channel?.send(encodeFrame({ type: 'call', id: 2 ** 40 + ++this.#count, call }));
      },
    };
    board.items.where({}).observe(rows => (member.shown = rows.map(({ id }) => id).sort()), {
      size: 1_000,
      onError: () => {},
    });
    this.#all.set(fate, member);
  }

  #write({ guest, board, isOffline, writes }: Member, team: string): Promise<string> {
    const item = { id: `${guest.id} ${++this.#count}`, team };
    const outcome = (isOffline ? board.add(item).committed : board.items.insert(item)).then(
      () => 'committed',
      (error: { code: string }) => error.code,
    );
    writes.push({ ...item, outcome });
    return outcome;
  }

  /** Faults make reads fail. The frames of the others are checked. */
  #read({ board }: Member): void {
    board.items
      .where({})
      .all()
      .catch(() => {});
  }

  async #storeLater(member: Member, team: string): Promise<void> {
    const id = `later ${++this.#count}.`;
    member.forbidden.push(id, CONTENT);
    const file = this.#file;
    await this.#ports.onHealthy((_, { items }) => items.put({ id, team, file }));
    this.#read(member);
    const place = { collection: 'items', row: id, field: 'file', file: file.id };
    member.sendRaw({ type: 'download', ...place, from: 0, to: file.size });
  }

  async #idsOf({ guest }: Member, team: string): Promise<string[]> {
    const conditions = { team, id: { prefix: guest.id } };
    const rows = await this.#ports.onHealthy((_, { items }) => items.where(conditions).all());
    return rows.map(({ id }) => id).sort();
  }
}

async function repeated<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!isRetryable(error)) throw error;
    }
  }
}
