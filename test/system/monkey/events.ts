import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../../src/simulation/world/random.ts';
import type { Device, MonkeyTab } from './device.ts';
import type { Journal } from './journal.ts';

const TABS_MAX = 3;

/** From shorter than a join to longer than the grace after a goodbye. */
const PAUSES_MS = [100, 700, 2_000, 4_000, 8_000];

interface Scene {
  readonly device: Device;
  readonly tab: MonkeyTab;
  readonly pause: () => Promise<void>;
  readonly back: () => Promise<void>;
  readonly random: Random;
}

async function endTab({ device, tab, pause }: Scene, how: 'close' | 'crash'): Promise<void> {
  await device.end(tab, how);
  if (device.tabs.length > 0) return;
  await pause();
  await device.open();
}

/** After each event the device is awake, and all its tabs show a view that uses the ring. */
const EVENTS = {
  route: ({ tab }) => tab.route('route'),
  async routeAway({ tab, pause }) {
    await tab.route('help');
    await pause();
    await tab.route('return');
  },
  hotReload: ({ tab }) => tab.evaluate(`dispose(), import('/app.js?t=${Date.now()}')`),
  link: ({ tab }) => tab.follow('link'),
  async linkAndBack({ tab, pause, back }) {
    await tab.follow('link');
    await pause();
    await back();
  },
  async awayAndBack({ tab, pause, back }) {
    await tab.follow('away');
    await pause();
    await back();
  },
  reload: ({ tab }) => tab.navigate('location.reload()'),
  reloadAll: ({ device }) => Promise.all(device.tabs.map(tab => tab.navigate('location.reload()'))),
  open: ({ device }) => device.open(),
  close: scene => endTab(scene, 'close'),
  crashTab: scene => endTab(scene, 'crash'),
  async sleep({ device, pause }) {
    device.signal('SIGSTOP');
    await pause();
    device.signal('SIGCONT');
  },
  async crashBrowser({ device, pause }) {
    const { length } = device.tabs;
    await device.kill();
    await pause();
    await device.start();
    for (let i = 0; i < length; i++) await device.open();
  },
  async lock({ device, pause, random }) {
    const setLocked = (is: boolean) =>
      Promise.all(device.tabs.map(tab => tab.evaluate(`lock(${is})`)));
    await setLocked(true);
    await sleep(random.between(0, 1_000));
    device.signal('SIGSTOP');
    await pause();
    device.signal('SIGCONT');
    await setLocked(false);
  },
} satisfies Record<string, (scene: Scene) => Promise<unknown>>;

export type EventName = keyof typeof EVENTS;
export const EVENT_NAMES = Object.keys(EVENTS) as EventName[];

/** During these, a page of the device is online or about to load. */
export const STAYING_ONLINE: readonly EventName[] = ['link', 'reload', 'reloadAll'];

interface BurstOptions {
  readonly names: readonly EventName[];
  readonly random: Random;
  readonly journal: Journal;
}

/** Applies a few events to a device, without waiting for its pages to join in between. */
export async function burst(
  device: Device,
  { names, random, journal }: BurstOptions,
): Promise<void> {
  for (let left = 2 + random.below(3); left > 0; left--) {
    await sleep(random.between(50, 1_500));
    const tab = random.pick(device.tabs);
    const possible = names
      .filter(name => name !== 'open' || device.tabs.length < TABS_MAX)
      .filter(name => name !== 'crashTab' || 'crash' in tab.driver);
    if (possible.length === 0) return;
    const name = random.pick(possible);
    const pause = async (): Promise<void> => {
      const pauseMs = random.pick(PAUSES_MS);
      await sleep(pauseMs);
      journal.note(`${tab.name} ${name}: returns after ${pauseMs} ms`);
    };
    const back = (): Promise<void> => {
      journal.counts.backs++;
      return tab.navigate('history.back()');
    };
    await tab.driver.activate();
    journal.note(`${tab.name} ${name}`);
    journal.counts.events++;
    await EVENTS[name]({ device, tab, pause, back, random });
  }
}
