import { isDeepStrictEqual } from 'node:util';
import type { App } from './app.ts';
import type { History, Person } from './person.ts';

/** Compares the committed rows with what the people have done. Returns the violations. */
export async function audit(
  history: History,
  people: readonly Person[],
  reader: App,
): Promise<string[]> {
  const [ledgers, seats, notes] = await Promise.all([
    reader.ledgers.where({}).all(),
    reader.seats.where({}).all(),
    reader.notes.where({}).all(),
  ]);
  const { saved, told, rejected, replaced } = history;
  const { desks, cards } = people[0]!.tabs[0]!;
  const found = [...(await desks!.audit()), ...(await cards!.audit())];
  const expect = (isRight: boolean, text: string): void => void (isRight || found.push(text));
  const committed = [...ledgers.flatMap(({ entries }) => entries), ...notes.map(({ id }) => id)];
  const shared: Readonly<Record<string, unknown>> = notes.find(({ id }) => id === 'shared') ?? {};
  for (const { token, name } of saved.filter(each => each.name !== 'update')) {
    const count = committed.filter(each => each === token).length + Number(rejected.has(token));
    expect(
      count === 1 || (count === 0 && replaced.has(token)),
      `${name} ${token} has ${count} outcomes`,
    );
  }
  const onDisk = new Set(saved.map(({ token }) => token));
  for (const token of told.saved) {
    expect(onDisk.has(token), `${token} was saved, but reached no disk`);
  }
  for (const token of told.refused) {
    expect(!onDisk.has(token), `${token} was refused, but reached a disk`);
  }
  for (const token of told.committed) {
    expect(committed.includes(token), `${token} was not committed`);
  }
  for (const { id: who, entries } of ledgers) {
    const order = saved.map(({ token }) => token).filter(token => entries.includes(token));
    expect(
      isDeepStrictEqual(entries, order),
      `${who} saved ${order.join()}, but committed ${entries.join()}`,
    );
  }
  for (const { browser } of people) {
    const patches = saved.filter(({ who, name }) => who === browser.name && name === 'update');
    const last = patches.at(-1)?.token;
    const isRight = shared[browser.name] === last || replaced.has(last ?? '');
    expect(isRight, `the field ${browser.name} is ${String(shared[browser.name])}, not ${last}`);
  }
  const booked = saved.filter(({ name, token }) => name === 'book' && committed.includes(token));
  expect(
    booked.length === seats.length,
    `${booked.length} bookings have got ${seats.length} seats`,
  );
  const slugs = notes.flatMap(({ slug }) => slug ?? []);
  expect(new Set(slugs).size === slugs.length, `unique values are repeated: ${slugs.join()}`);
  for (const { browser, tabs } of people) {
    for (const { views } of tabs) {
      expect(
        isDeepStrictEqual(views, { ledgers, seats, notes }),
        `a view of ${browser.name} differs from the ring`,
      );
    }
  }
  return found;
}
