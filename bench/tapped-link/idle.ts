import { setTimeout as wait } from 'node:timers/promises';
import { table, whole } from '../table.ts';
import { expensesOf } from '../visits/expenses.ts';
import { serveYjs } from '../visits/yjs-server.ts';
import type { Phone, PhoneOptions } from './phone.ts';
import { tutorialSources, YJS_SOURCES } from './sites.ts';
import { onStage, type Stage } from './stage.ts';

const NAMES = expensesOf(200).map(({ title }, at) => `${title} ${at}`);
const LAST_NAME = NAMES.at(-1) ?? '';

/** By then the peers rest, and the browser has collected the garbage of the start. */
const CALM_MS = 120_000;

/** Each column's head, and its unit. */
const COLUMNS = [
  ['Its page', 1_000, 's'],
  ['Its browser', 1_000, 's'],
  ['WebRTC: consent packets', 1, ''],
  ['WebRTC: other packets', 1, ''],
] as const;

/** What an open list costs a phone in an hour. All cases run at the same time, so that they share the machine's state. */
export async function measure(minutes: number): Promise<string> {
  const server = await serveYjs();
  const withYjs = (own: Stage): Promise<string> =>
    onStage(YJS_SOURCES, server, async yjs => {
      const phones = new Map([
        ['Yjs', await found(yjs)],
        ['tabring, alone', await found(own)],
        ['tabring, two phones through the server', await foundPair(own, {})],
        ['tabring, two phones over WebRTC', await foundPair(own, { isDirect: true })],
      ]);
      return watch(phones, minutes);
    });

  return onStage(tutorialSources(), null, withYjs).finally(() => server.close());
}

async function found(stage: Stage, options: PhoneOptions = {}): Promise<Phone> {
  const phone = await stage.newPhone(options);
  phone.line.isFast = true;
  await phone.open('');
  await phone.tab.page.click('#new');
  await phone.tab.page.locator('form button:enabled').waitFor();

  await phone.add(NAMES);
  await stage.untilStored(phone, LAST_NAME);
  phone.line.isFast = false;
  return phone;
}

/** Resolves to the founder's phone. */
async function foundPair(stage: Stage, options: PhoneOptions): Promise<Phone> {
  const founder = await found(stage, options);

  const second = await stage.newPhone(options);
  await second.open(new URL(founder.tab.page.url()).hash);
  await second.untilListed(LAST_NAME);
  return founder;
}

/** In the order of `COLUMNS`. */
async function totalsOf(phone: Phone): Promise<number[]> {
  const { checks, data } = await phone.packets();
  return [await phone.processorMs(), phone.browserMs(), checks, data];
}

async function watch(phones: ReadonlyMap<string, Phone>, minutes: number): Promise<string> {
  const readAll = () => Promise.all(Array.from(phones.values(), totalsOf));
  await wait(CALM_MS);
  const before = await readAll();
  await wait(minutes * 60_000);
  const after = await readAll();

  const rows = Array.from(phones.keys(), (name, row) => [
    name,
    ...COLUMNS.map(([, divisor, unit], column) => {
      const growth = (after[row]?.[column] ?? NaN) - (before[row]?.[column] ?? NaN);
      const perHour = (growth * 60) / minutes / divisor;
      return unit ? `${perHour.toFixed(1)} ${unit}` : whole(perHour);
    }),
  ]);
  return table(['One phone, an hour', ...COLUMNS.map(([head]) => head)], rows);
}
