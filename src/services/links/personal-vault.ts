import * as v from 'valibot';
import type { JoinOptions, Tabring } from '../../index.ts';
import { codeOf } from '../../kit/errors.ts';
import { asService } from '../../kit/transactions.ts';
import { bitsOfCode, hashOf } from './codes.ts';
import type { Device, DeviceStore } from './device-store.ts';
import { LinksError } from './errors.ts';
import {
  isSame,
  listSchema,
  merge,
  mergeTickets,
  parseJson,
  ticketSchema,
  withoutLeft,
  type Ticket,
} from './list.ts';
import type { Site } from './site.ts';

/** The id of the holder that stands for a passkey. */
export const PASSKEY = 'passkey';

const KEY = 'links';

/** Unlike the default, it also ends a wait for data that is away. */
const JOIN_MS = 30_000;

/** Each ended code costs a refused join in each exchange, so a device remembers only this many, for this long. */
const ENDED_COUNT_MAX = 4;
const ENDED_MS = 30 * 86_400_000;

const contentSchema = v.object({ list: listSchema, holders: v.array(ticketSchema) });

type Contact = Pick<JoinOptions, 'network' | 'signaling' | 'iceServers'>;

/**
 * The network through which paired devices share their list. It has one value, and its secret follows from the pairing
 * code. A device only visits it, and leaves nothing of it on the disk.
 *
 * A device takes another code only after its former one has ended for all holders. Otherwise those would still count on
 * this device, and `unpair` would miss a code that a lost device has.
 */
export class PersonalVault {
  readonly #site: Site;
  readonly #store: DeviceStore;
  readonly #contact: Contact;

  constructor(site: Site, store: DeviceStore, { network, signaling, iceServers }: Contact) {
    this.#site = site;
    this.#store = store;
    this.#contact = { network: `links ${hashOf(network, 32)}`, signaling, iceServers };
  }

  /** Exchanges the list if this device is paired. If another device has ended the code, this one drops it. */
  async exchange({ isLeaving = false } = {}): Promise<void> {
    const start = this.#store.update();
    if (!start.pairing) return;

    const { code } = start.pairing;
    const holders = [{ id: start.id, isCancelled: isLeaving }];
    try {
      await this.#visit(code, true, ring => this.#mergeWith(ring, { start, code, holders }));
    } catch (error) {
      if (codeOf(error) !== 'vault-deleted') throw error;
      this.#drop(code, { isWanted: false });
    }
  }

  /**
   * Ends the device's former code, makes this one its own, and exchanges the list. `start` is the device as the person
   * saw it. Rejects with `not-found` for a code without a list, and the former code then stays.
   */
  async enter(
    code: string,
    { start = this.#store.update(), isNew = false, isOfPasskey = false } = {},
  ): Promise<void> {
    const text = 'this pairing code or passkey leads to no list, or has been ended';
    const { ended } = this.#store.update();
    if (ended.some(each => each.code === code)) throw new LinksError('not-found', text);

    const ids = isOfPasskey ? [start.id, PASSKEY] : [start.id];
    const holders = ids.map(id => ({ id, isCancelled: false }));
    const move = async (ring: Tabring): Promise<void> => {
      const former = this.#sameAs(start, [start.pairing?.code, code, undefined]);
      if (former.pairing?.code !== code) await this.#end(former, { isWanted: false });

      const free = this.#sameAs(start, [code, undefined]);
      await this.#mergeWith(ring, { start: free, code, holders });
    };

    try {
      await this.#visit(code, isNew, move);
    } catch (cause) {
      const hasNoList = codeOf(cause) === 'nobody-there' || codeOf(cause) === 'vault-deleted';
      if (!hasNoList) throw cause;
      throw new LinksError('not-found', text, { cause });
    }
  }

  /** Ends the code for all devices. */
  unpair(): Promise<void> {
    return this.#end(this.#store.update(), { isWanted: true });
  }

  /**
   * Deletes the vaults of ended codes again, because a restored backup of the server brings them back. A vault that the
   * server does not know is founded first, or a device that still has the code would found it. No list is exchanged.
   */
  async keepEnded(): Promise<void> {
    const checks = this.#store.update().ended.map(async ({ code, atMs }) => {
      await this.#visit(code, true, ring => ring.deleteVault()).catch(unlessDeleted);
      if (Math.abs(this.#site.environment.wallMs() - atMs) < ENDED_MS) return;
      this.#store.update(({ ended }) => ({ ended: ended.filter(each => each.code !== code) }));
    });

    // A failure says nothing about the present code, and the next exchange tries again.
    await Promise.allSettled(checks);
  }

  /** Takes what the other devices have sent, and then deletes the vault. */
  async #end(start: Device, { isWanted }: { isWanted: boolean }): Promise<void> {
    if (!start.pairing) return;

    const { code } = start.pairing;
    const end = async (ring: Tabring): Promise<void> => {
      try {
        await this.#mergeWith(ring, { start, code, holders: [] });
      } catch (error) {
        // The vault may have the only copy of a group. But a full or damaged one must not keep a lost device paired.
        if (!isWanted) throw error;
      }
      await ring.deleteVault();
    };

    await this.#visit(code, true, end).catch(unlessDeleted);
    this.#drop(code, { isWanted });
  }

  #drop(code: string, { isWanted }: { isWanted: boolean }): void {
    const atMs = this.#site.environment.wallMs();
    this.#store.update(({ pairing, ended }) => {
      if (pairing?.code === code) {
        const all = [...ended, { code, atMs, isWanted }];
        return { pairing: null, ended: all.slice(-ENDED_COUNT_MAX) };
      }

      // Another tab has noticed the end first, and cannot know that the person wanted it.
      const isMeant = (each: { code: string }): boolean => isWanted && each.code === code;
      return { ended: ended.map(each => (isMeant(each) ? { ...each, isWanted } : each)) };
    });
  }

  async #visit(
    code: string,
    mayFound: boolean,
    work: (ring: Tabring) => Promise<void>,
  ): Promise<void> {
    const rings = await this.#site.rings();
    const ring = await rings.join({
      ...this.#contact,
      secret: rings.secretOf(bitsOfCode(code)),
      vault: true,
      store: 'memory',
      // Each device has the whole list, so it need not wait for data that the server has lost.
      mayFound: mayFound && 'always',
      confirmClose: false,
      timeoutMs: JOIN_MS,
    });

    try {
      await work(ring);
    } finally {
      await ring.close();
    }
  }

  /** `start` is the device when the visit began. */
  async #mergeWith(
    ring: Tabring,
    { start, code, holders }: { start: Device; code: string; holders: readonly Ticket[] },
  ): Promise<void> {
    const merged = await asService(ring).transaction(async tx => {
      const theirs = parseJson(contentSchema, await tx.get(KEY));
      const { list, pairing } = this.#sameAs(start);
      const knownHolders = pairing?.code === code ? pairing.holders : [];

      const all = {
        list: withoutLeft(merge(list, theirs?.list ?? list)),
        holders: mergeTickets([...holders, ...knownHolders], theirs?.holders ?? []),
      };
      if (!isSame(all, theirs)) tx.put(KEY, JSON.stringify(all));
      return all;
    });

    this.#sameAs(start);
    this.#store.persist(device => {
      const list = merge(device.list, merged.list);
      const isBehind = !isSame(withoutLeft(list), merged.list);
      return { list, pairing: { code, holders: merged.holders, isBehind } };
    });
  }

  /**
   * The device as it is now, which must have one of these codes; `undefined` stands for none. After `forget` or another
   * pairing, the vault and the device must get nothing of each other.
   */
  #sameAs(start: Device, codes = [start.pairing?.code]): Device {
    const device = this.#store.update();
    if (device.id === start.id && codes.includes(device.pairing?.code)) return device;
    throw new LinksError('aborted', 'the list was forgotten, paired or unpaired during the call');
  }
}

function unlessDeleted(error: unknown): void {
  if (codeOf(error) !== 'vault-deleted') throw error;
}
