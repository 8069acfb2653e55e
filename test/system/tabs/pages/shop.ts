import * as v from 'valibot';
import { drive, type Drive } from '../../../../src/apps/drive/index.ts';
import { Tabring, type JoinOptions } from '../../../../src/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { openFiles, type Files } from '../../../../src/services/files/index.ts';
import { objects, RingObject } from '../../../../src/services/objects/index.ts';
import { queue } from '../../../../src/services/queues/index.ts';

class Till extends RingObject<{ total: number }> {
  static readonly type = 'till';
  static create = (): { total: number } => ({ total: 0 });
  add(amount: number): number {
    return (this.state.total += amount);
  }
}

const ROW = v.object({ id: v.number(), state: v.string() });

/** Too large to be stored among the items. */
const TEXT = 'a price list\n'.repeat(30_000);

/** An application with one of each kind of data that a snapshot must bring back. */
class Shop {
  #ring!: Tabring;
  #files!: Files;
  #drive!: Drive;

  get #orders() {
    return collection(this.#ring, 'orders', { row: ROW, indexes: { state: ['state'] } });
  }

  get #mails() {
    return queue<string>(this.#ring, 'mails');
  }

  async join(options: JoinOptions): Promise<void> {
    window.ring = this.#ring = await Tabring.join(options);
    this.#files = await openFiles(this.#ring, { space: 0, copies: 1 });
    this.#drive = drive(this.#files, 'office');
  }

  pay(amount: number): Promise<number> {
    return objects(this.#ring, { classes: [Till] })
      .get(Till, 'front')
      .add(amount);
  }

  /** Adds to every kind of data. */
  async sell(id: number): Promise<void> {
    await this.#orders.insert({ id, state: 'open' });
    await this.pay(10);
    await this.#mails.send(`order ${id}`);
    const { file } = await this.#drive.write(`prices ${id}.txt`, TEXT + id, { elsewhere: true });
    await this.#files.kept(file);
  }

  /** Reads every kind of data, and consumes the queue. */
  async contents(): Promise<unknown> {
    const mails: string[] = [];
    const worker = this.#mails.work(({ body }) => void mails.push(body));
    const until = async (isMet: () => boolean): Promise<void> => {
      while (!isMet()) await new Promise(resolve => setTimeout(resolve, 50));
    };
    // A new message can overtake those of a former lineage, until the worker has taken them over.
    await until(() => mails.length > 0);
    await this.#mails.send('last');
    await until(() => mails.includes('last'));
    await worker.close();
    const files = (await this.#drive.list()).map(async ({ path }) => {
      const text = await new Response(await this.#drive.read(path)).text();
      return text.replace(TEXT, 'prices ');
    });
    return {
      orders: (await this.#orders.where({ state: 'open' }).all()).map(({ id }) => id),
      total: await this.pay(0),
      mails: mails.slice(0, -1),
      files: await Promise.all(files),
    };
  }
}

declare global {
  const shop: Shop;
}

Object.assign(window, { shop: new Shop() });
