import * as v from 'valibot';
import { isRetryable } from '../../../../src/index.ts';
import type { ClientParts } from '../../../../src/services/access/client/client.ts';
import { givenIdentity } from '../../../../src/services/access/client/identity.ts';
import {
  collection,
  outbox,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { MemoryRecords } from '../../../../src/services/collections/remote/client-side.ts';
import type { Club, Guest } from '../club.ts';

const JOIN_MS = 1_500;
const CARD_COUNT = 24;

/** Each person reads the cards whose `who` is their id. */
export function openCards(store: PartitionStore, offline = false) {
  const row = v.object({ id: v.number(), who: v.string(), count: v.number() });
  return collection(store, 'cards', { row, indexes: { mine: ['who'] }, offline });
}

type Cards = ReturnType<typeof openCards>;

export interface BystanderPorts {
  readonly club: Club;
  readonly dialer: ClientParts['dialer'];
  readonly violations: Set<string>;
  readonly counts: { admissions: number; reloads: number };
  /** Repeats an idempotent call on a peer without a fault. */
  onCards<T>(call: (cards: Cards) => Promise<T>): Promise<T>;
}

/** The people beside the writers of a storm: a stream of newcomers, and a reader whose page keeps reloading. */
export class Bystanders {
  /** The ids that `accept` has returned. */
  readonly admitted: string[] = [];
  readonly #ports: BystanderPorts;
  readonly #random: Club['sim']['random'];
  readonly #tasks: Promise<void>[] = [];
  #isOver = false;

  constructor(ports: BystanderPorts) {
    this.#ports = ports;
    this.#random = ports.club.sim.random.fork();
  }

  async start(invitation: { readonly secret: string }): Promise<void> {
    const { club, dialer } = this.#ports;
    const [keys, records] = [await club.newKeys(), new MemoryRecords()];
    const open = () =>
      club.connect({ dialer, identity: async () => ({ ...givenIdentity(keys), records }) });
    const reader = await open();
    await this.#accept(reader, invitation);
    const cards = Array.from({ length: CARD_COUNT }, (_, id) => ({
      id,
      who: id % 3 > 0 ? reader.id : 'other',
      count: 0,
    }));
    await this.#ports.onCards(served => Promise.all(cards.map(card => served.put(card))));
    this.#tasks.push(this.#keepJoining(invitation), this.#keepReloading(reader, open));
  }

  /** Resolves when all have finished, and their checks are made. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#tasks);
  }

  async #keepJoining(invitation: { readonly secret: string }): Promise<void> {
    const { club, dialer, counts } = this.#ports;
    const join = async (): Promise<void> => {
      const guest = await club.connect({ dialer });
      await this.#accept(guest, invitation);
      counts.admissions += 1;
      await guest.client.close();
    };
    const joins: Promise<void>[] = [];
    while (!this.#isOver) {
      joins.push(join());
      await club.sim.sleep(this.#random.between(0, 2 * JOIN_MS));
    }
    await Promise.all(joins);
  }

  async #accept({ client }: Guest, invitation: { readonly secret: string }): Promise<void> {
    for (;;) {
      try {
        const { id, level } = await client.accept(invitation);
        if (level !== 'reader') this.#ports.violations.add(`7: accept has resolved to a ${level}`);
        return void this.admitted.push(id ?? '');
      } catch (error) {
        if (!isRetryable(error)) throw error;
      }
    }
  }

  /** Cards change, leave the reader's scope and enter it, while the page is open and while it is not. */
  async #keepReloading(first: Guest, open: () => Promise<Guest>): Promise<void> {
    const { club, counts, violations } = this.#ports;
    const [random, who] = [this.#random, first.id];
    let [{ client }, count] = [first, 0];
    const change = (): Promise<unknown> => {
      const card = {
        id: Math.floor(random.next() * CARD_COUNT),
        who: random.pick([who, who, 'other']),
        count: ++count,
      };
      const isDeleted = random.next() < 0.25;
      return this.#ports.onCards<unknown>(served =>
        isDeleted ? served.delete(card.id) : served.put(card),
      );
    };
    let copy = openCards(client, true);
    do {
      await club.sim.sleep(random.between(50, 3_000));
      await change();
      await client.close();
      await change();
      ({ client } = await open());
      copy = openCards(client, true);
      counts.reloads += 1;
    } while (!this.#isOver);
    const fresh = JSON.stringify(await this.#ports.onCards(served => served.where({ who }).all()));
    const isEqual = async (): Promise<boolean> => {
      await outbox(client).flush();
      const rows = await copy.where({}).all({ optimistic: true });
      return JSON.stringify(rows) === fresh;
    };
    await club
      .until(isEqual, 30_000)
      .catch(() => violations.add('8: a resumed copy differs from a fresh one'));
  }
}
