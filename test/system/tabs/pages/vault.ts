import { Tabring, type JoinOptions } from '../../../../src/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { objects, RingObject } from '../../../../src/services/objects/index.ts';
import { queue } from '../../../../src/services/queues/index.ts';
import { restore } from '../../../../src/snapshots/index.ts';

/* A family's page. Each visit adds a row, counts itself in an object, and leaves a message for the next visitor. */

class Counter extends RingObject<{ count: number }> {
  static type = 'counter';
  static create = () => ({ count: 0 });
  add(): number {
    return ++this.state.count;
  }
}

async function visit(options: JoinOptions, name: string) {
  const ring = await Tabring.join(options);
  Object.assign(window, { ring });
  const guests = collection<{ id: string }>(ring, 'guest book');
  await guests.insert({ id: name });
  const count = await objects(ring, { classes: [Counter] })
    .get(Counter, 'visits')
    .add();
  await queue(ring, `for visit ${count + 1}`).send(`from ${name}`);
  const message =
    count > 1 &&
    (await new Promise(resolve =>
      queue(ring, `for visit ${count}`).work(({ body }) => resolve(body)),
    ));
  return { names: (await guests.where({}).all()).map(({ id }) => id), count, message };
}

Object.assign(window, { Tabring, visit, restore });
