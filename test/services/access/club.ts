import * as v from 'valibot';
import type { Environment, Tabring } from '../../../src/index.ts';
import { sleep } from '../../../src/kit/waiting.ts';
import {
  BaseChannel,
  FRAME_BYTES_MAX,
  UNPROVED_FRAME_BYTES_MAX,
} from '../../../src/services/access/channels/base-channel.ts';
import type { Channel } from '../../../src/services/access/channels/channel.ts';
import {
  openClient,
  type Client,
  type ClientParts,
} from '../../../src/services/access/client/client.ts';
import type { GatewayParts } from '../../../src/services/access/gateway/gateway.ts';
import {
  AccessError,
  allow,
  Refusal,
  type Gateway,
  type InviteOptions,
  type Rule,
  type ServeOptions,
} from '../../../src/services/access/gateway/index.ts';
import { keysFrom } from '../../../src/services/access/gateway/keys.ts';
import { serveWith } from '../../../src/services/access/gateway/serve.ts';
import {
  actions,
  collection,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import { World, type WorldOptions } from '../../support/world.ts';

const Booking = v.object({
  id: v.string(),
  room: v.string(),
  from: v.number(),
  to: v.number(),
  title: v.string(),
  who: v.string(),
});
const Wish = v.omit(Booking, ['who']);
const Text = v.object({
  id: v.string(),
  who: v.string(),
  text: v.string(),
  tag: v.optional(v.string()),
});
const Photo = v.object({ id: v.string(), who: v.string(), bytes: v.instance(Uint8Array) });

/** The data of the guide, for a ring or a client. */
export function openDb(store: PartitionStore, { offline = false } = {}) {
  const bookings = collection(store, 'bookings', {
    row: Booking,
    indexes: { byRoom: ['room'] },
    offline,
  });
  const comments = collection(store, 'comments', { row: Text, offline });
  const notes = collection(store, 'notes', {
    row: Text,
    indexes: { mine: ['who'], byText: ['who', 'text'] },
    unique: { tag: ['tag'] },
    offline,
  });
  const photos = collection(store, 'photos', { row: Photo });
  const secrets = collection(store, 'secrets', { row: Text });
  const club = actions(store, 'club', {
    async book(tx, wish: v.InferOutput<typeof Wish>, { user }) {
      const others = await bookings.in(tx).where({ room: wish.room }).all();
      if (others.some(other => other.from < wish.to && wish.from < other.to)) {
        throw new Refusal('Taken');
      }
      await bookings.in(tx).insert({ ...wish, who: user.id });
    },
    async crash(tx) {
      throw new Error(`the secret is ${(await secrets.in(tx).get('s'))?.text}`);
    },
    wipe: tx => secrets.in(tx).delete('s'),
  });
  return { bookings, comments, notes, photos, secrets, club };
}

export type Db = ReturnType<typeof openDb>;

export function rulesOf(db: Db): Rule[] {
  const own = ({ user, before }: { user: { id: string }; before: { who: string } }): boolean =>
    before.who === user.id;
  return [
    allow(db.bookings, {
      read: 'reader',
      delete: own,
      update: call => own(call) && call.changed.every(field => field === 'title'),
    }),
    allow(db.comments, {
      author: 'who',
      read: 'visitor',
      insert: 'writer',
      update: own,
      delete: own,
    }),
    allow(db.notes, {
      author: 'who',
      read: ({ user }) => ({ who: user.id }),
      insert: 'reader',
      update: 'reader',
      delete: 'reader',
    }),
    allow(db.photos, { author: 'who', read: 'reader', list: false, insert: 'writer' }),
    allow(db.club.book, { call: 'writer', accepts: Wish }),
    allow(db.club.crash, { call: 'writer', accepts: v.unknown() }),
  ];
}

/** One end of a simulated link. Frames take `delayMs`, and keep their order. */
export class SlowChannel extends BaseChannel {
  readonly kind = 'websocket';
  binding = 'simulated';
  unsentBytes = 0;
  other: SlowChannel = this;
  /** While true, this end's frames and its closing are lost. */
  isMute: () => boolean = () => false;
  delayMs: number;
  bytesPerMs = Infinity;
  /** When the line has sent all that was written. */
  #freeAtMs = 0;
  readonly #environment: Environment;
  readonly #queue: (() => void)[] = [];

  constructor(environment: Environment, delayMs: number, frameBytesMax: number) {
    super(frameBytesMax);
    this.#environment = environment;
    this.delayMs = delayMs;
  }

  protected write(chunk: Uint8Array): void {
    const send = (): void => this.#carry(() => this.other.received(chunk));
    if (this.bytesPerMs === Infinity) return send();
    const nowMs = this.#environment.now();
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + Math.ceil(chunk.length / this.bytesPerMs);
    this.unsentBytes += chunk.length;
    this.#environment.after(this.#freeAtMs - nowMs, () => {
      this.unsentBytes -= chunk.length;
      send();
    });
  }

  protected release(): void {
    this.#carry(() => this.other.ended());
  }

  #carry(deliver: () => void): void {
    if (this.isMute() || this.other.isMute()) return;
    this.#queue.push(deliver);
    this.#environment.after(this.delayMs, () => {
      const next = this.#queue.shift();
      if (!this.other.isMute()) next?.();
    });
  }
}

/** A gateway, and what reaches it. */
export interface Post {
  readonly ring: Tabring;
  readonly db: Db;
  readonly gateway: Gateway;
  readonly errors: unknown[];
  readonly door: { enter: ((channel: Channel) => void) | null; isDown: boolean };
}

export interface Guest {
  readonly client: Client;
  readonly db: Db;
  readonly id: string;
  readonly keys: CryptoKeyPair;
}

export interface ServeChoices extends Partial<Omit<ServeOptions, 'rules'>> {
  readonly rules?: (db: Db, ring: Tabring) => Rule[];
  readonly parts?: Partial<GatewayParts>;
}

export interface ConnectChoices extends Partial<ClientParts> {
  readonly keys?: CryptoKeyPair;
  readonly offline?: boolean;
  /** Default: all gateways in turn. */
  readonly via?: readonly Post[];
}

/** Simulated gateways, and clients that reach them over simulated links. */
export class Club extends World {
  readonly posts: Post[] = [];
  address = '';
  /** One way, between a client and a gateway. */
  delayMs = 10;
  bytesPerMs = Infinity;
  /** The clock of all clients. It belongs to no tab, so no crash stops it. */
  readonly environment: Environment;

  constructor(options: WorldOptions = {}) {
    super({ slotCount: 2, degree: 3, ...options });
    const { sim } = this;
    let seed = options.seed ?? 1;
    const random = (): number => (seed = (seed * 48_271 + 11) % 2_147_483_647) / 2_147_483_647;
    this.environment = {
      now: () => sim.nowMs,
      wallMs: () => sim.nowMs,
      after(delayMs, callback) {
        let isDue = true;
        void sim.sleep(delayMs).then(() => isDue && callback());
        return () => (isDue = false);
      },
      timeout: () => {
        throw new Error('clients use after');
      },
      random,
      randomBytes: bytes => (bytes.set(bytes.map(() => random() * 256)), bytes),
      reportError: error => this.reported.push(error),
      external: work => sim.external(work),
    };
  }

  /** The background errors of clients. `run` fails if any are left. */
  readonly reported: unknown[] = [];

  static run<T>(
    test: (club: Club, post: Post) => Promise<T>,
    choices: ServeChoices = {},
    options: WorldOptions = {},
  ): Promise<T> {
    const club = new Club(options);
    const run = async (): Promise<T> => {
      const post = await club.serve(await club.join(), choices);
      club.address = (await post.gateway.create()).address;
      const result = await test(club, post);
      const [error] = [...club.reported, ...club.posts.flatMap(({ errors }) => errors)];
      if (error !== undefined) throw error;
      return result;
    };
    return club.sim.drive(run, { withinMs: 3_600_000 });
  }

  async serve(
    ring: Tabring,
    { rules = rulesOf, parts, ...options }: ServeChoices = {},
  ): Promise<Post> {
    const [db, errors] = [openDb(ring), [] as unknown[]];
    const door: Post['door'] = { enter: null, isDown: false };
    const acceptor = () => (enter: (channel: Channel) => void) => {
      door.enter = enter;
      return () => (door.enter = null);
    };
    const all = {
      rules: rules(db, ring),
      presence: { club: 'reader' } as const,
      onError: (error: unknown) => errors.push(error),
      ...options,
    };
    const post = {
      ring,
      db,
      errors,
      door,
      gateway: await serveWith(ring, all, { acceptor, ...parts }),
    };
    this.posts.push(post);
    return post;
  }

  crash(post: Post): void {
    post.door.isDown = true;
    this.sim.crash(post.ring);
  }

  dial({ door }: Post): SlowChannel {
    if (!door.enter || door.isDown) {
      throw new AccessError('unreachable', 'the gateway does not listen');
    }
    const near = new SlowChannel(this.environment, this.delayMs, FRAME_BYTES_MAX);
    const far = new SlowChannel(this.environment, this.delayMs, UNPROVED_FRAME_BYTES_MAX);
    [near.other, far.other, far.isMute] = [far, near, () => door.isDown];
    near.bytesPerMs = far.bytesPerMs = this.bytesPerMs;
    door.enter(far);
    return near;
  }

  newKeys(): Promise<CryptoKeyPair> {
    return this.sim.external(keysFrom(this.environment.randomBytes(new Uint8Array(32))));
  }

  async connect({
    keys: given,
    offline = false,
    via,
    ...parts
  }: ConnectChoices = {}): Promise<Guest> {
    const keys = given ?? (await this.newKeys());
    let count = 0;
    const dial = async (): Promise<Channel> => {
      await sleep(this.environment, this.delayMs);
      const posts = via ?? this.posts;
      return this.dial(posts[count++ % posts.length] as Post);
    };
    const dialer = async () => ({ dial, close: () => {} });
    const client = await openClient(parts.identity ? {} : { keys }, {
      network: 'club',
      version: 0,
      address: () => this.address,
      environment: this.environment,
      dialer,
      ...parts,
    });
    return {
      client,
      keys,
      db: openDb(client, { offline }),
      get id() {
        return client.user.id ?? '';
      },
    };
  }

  async admit(level: InviteOptions['level'], choices: ConnectChoices = {}): Promise<Guest> {
    const guest = await this.connect(choices);
    await guest.client.accept(await this.#serving().gateway.invite({ level }));
    return guest;
  }

  #serving(): Post {
    return this.posts.find(
      ({ gateway, door }) => gateway.status === 'serving' && !door.isDown,
    ) as Post;
  }
}

export const text = (id: string, who: string, more: object = {}) => ({
  id,
  who,
  text: id,
  ...more,
});
export const wish = (id: string, from: number, to: number) => ({
  id,
  room: 'A',
  from,
  to,
  title: id,
});
