import type { Channel } from '../../../../src/services/access/channels/channel.ts';
import type { Client } from '../../../../src/services/access/client/client.ts';
import { AccessError } from '../../../../src/services/access/errors.ts';
import type { InviteOptions } from '../../../../src/services/access/gateway/index.ts';
import { MemoryRecords } from '../../../../src/services/collections/remote/client-side.ts';
import type { Club, Db, Guest, Post, SlowChannel } from '../club.ts';

/** A browser whose offline copies survive a reload, on a line that counts its bytes and can break. */
export class Device {
  readonly disk = new MemoryRecords();
  /** The frames that the gateway has sent. */
  readonly received: Uint8Array[] = [];
  sentBytes = 0;
  /** Null while there is no network. */
  post: Post | null;
  bytesPerMs = Infinity;
  readonly #club: Club;
  #guest: Guest | undefined;
  #channel: SlowChannel | undefined;

  constructor(club: Club, post: Post) {
    this.#club = club;
    this.post = post;
  }

  static async admit(club: Club, post: Post, level: InviteOptions['level']): Promise<Device> {
    const device = new Device(club, post);
    await device.load(false);
    await device.client.accept(await post.gateway.invite({ level }));
    return device;
  }

  get client(): Client {
    return this.#guest!.client;
  }

  get db(): Db {
    return this.#guest!.db;
  }

  get id(): string {
    return this.#guest!.id;
  }

  get keys(): CryptoKeyPair {
    return this.#guest!.keys;
  }

  get receivedBytes(): number {
    return this.received.reduce((sum, frame) => sum + frame.length, 0);
  }

  /** Loads a page in place of the former one. */
  async load(offline = true): Promise<void> {
    const keys = this.#guest?.keys ?? (await this.#club.newKeys());
    const user = this.#guest?.client.user ?? null;
    this.cut(); // A page that ends does not send its outbox first, as `close` does.
    await this.#guest?.client.close();
    const none = async (): Promise<void> => {};
    const identity = { keys, user, storagePrefix: null, records: this.disk };
    this.#guest = await this.#club.connect({
      keys,
      offline,
      identity: async () => ({ ...identity, remember: none, forget: none }),
      dialer: async () => ({ dial: async () => this.#dial(), close: () => {} }),
    });
  }

  /** Ends the link, and loses what is under way. */
  cut(): void {
    const channel = this.#channel;
    channel?.close();
    channel?.other.close();
  }

  /** The bytes in both directions during `work` and the two seconds after it. */
  async bytesOf(work: () => unknown): Promise<number> {
    const before = this.sentBytes + this.receivedBytes;
    await work();
    await this.#club.sim.sleep(2_000);
    return this.sentBytes + this.receivedBytes - before;
  }

  #dial(): Channel {
    if (!this.post) throw new AccessError('unreachable', 'there is no network');
    const near = (this.#channel = this.#club.dial(this.post));
    near.bytesPerMs = near.other.bytesPerMs = this.bytesPerMs;
    const [up, down] = [near.send.bind(near), near.other.send.bind(near.other)];
    near.send = frame => {
      this.sentBytes += frame.length;
      up(frame);
    };
    near.other.send = frame => {
      this.received.push(frame);
      down(frame);
    };
    return near;
  }
}

export const byId = <Row extends { id: string }>(rows: readonly Row[]): Row[] =>
  rows.toSorted((a, b) => (a.id < b.id ? -1 : 1));
