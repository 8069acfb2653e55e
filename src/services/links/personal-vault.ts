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

const contentSchema = v.object({ list: listSchema, holders: v.array(ticketSchema) });

type Contact = Pick<JoinOptions, 'network' | 'signaling' | 'iceServers'>;

/**
 * The network through which paired devices share their list. It has one value, and its secret follows from the pairing
 * code. A device only visits it, and leaves nothing of it on the disk.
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
    await this.#whilePaired(async (ring, device, code) => {
      const own = { id: device.id, isCancelled: isLeaving };
      await this.#mergeWith(ring, { start: device, code, holders: [own] });
    });
  }

  /** Makes this code the device's own, and exchanges the list. Rejects with `not-found` for a code without a list. */
  async enter(code: string, { isNew = false, isOfPasskey = false } = {}): Promise<void> {
    const start = this.#store.update();
    const ids = isOfPasskey ? [start.id, PASSKEY] : [start.id];
    const holders = ids.map(id => ({ id, isCancelled: false }));

    try {
      await this.#visit(code, isNew, ring => this.#mergeWith(ring, { start, code, holders }));
    } catch (cause) {
      const hasNoList = codeOf(cause) === 'nobody-there' || codeOf(cause) === 'vault-deleted';
      if (!hasNoList) throw cause;
      const text = 'this pairing code or passkey leads to no list, or has been ended';
      throw new LinksError('not-found', text, { cause });
    }
  }

  /** Ends the code for all devices. This one first takes what the others have sent. */
  async end(): Promise<void> {
    await this.#whilePaired(async (ring, start, code) => {
      // A full or damaged vault must not keep a lost device paired.
      await this.#mergeWith(ring, { start, code, holders: [] }).catch(() => {});
      await ring.deleteVault();
      this.#drop(code);
    });
  }

  async #whilePaired(
    work: (ring: Tabring, device: Device, code: string) => Promise<void>,
  ): Promise<void> {
    const device = this.#store.update();
    if (!device.pairing) return;

    const { code } = device.pairing;
    try {
      await this.#visit(code, true, ring => work(ring, device, code));
    } catch (error) {
      if (codeOf(error) !== 'vault-deleted') throw error;
      this.#drop(code);
    }
  }

  #drop(code: string): void {
    this.#store.update(({ pairing }) => (pairing?.code === code ? { pairing: null } : {}));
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

  /** The device as it is now. After `forget` or another pairing, the vault and the device must get nothing of each other. */
  #sameAs(start: Device): Device {
    const device = this.#store.update();
    if (device.id === start.id && device.pairing?.code === start.pairing?.code) return device;
    throw new LinksError('aborted', 'the list was forgotten, paired or unpaired during the call');
  }
}
