import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { long } from '../../../support/scale.ts';
import type { Locator } from 'playwright-core';
import { button } from '../controls.ts';
import { withBrowser, type Tab, type TabBrowser } from '../harness.ts';
import { untilShown } from '../rings.ts';

/** The demo as a user meets it: through its form, its picture and the keyboard. */
const DEMO = '/index.html?network=demo-test';

/** Opens the demo, and waits until its picture shows so many peers. */
async function openDemo(browser: TabBrowser, peerCount: number, query = ''): Promise<Tab> {
  const tab = await browser.openTab(DEMO + query);
  await untilShown(tab, peerCount);
  return tab;
}

function form(tab: Tab): { key: Locator; value: Locator; button(name: string): Locator } {
  const store = tab.page.locator('ring-store');
  return {
    key: store.getByLabel('Key', { exact: true }),
    value: store.getByLabel('Value', { exact: true }),
    button: name => button(store, name),
  };
}

/** Waits until the summary of `tab` counts the replicas that the `holders` have. */
async function untilSummed(tab: Tab, subject: string, holders: readonly Tab[]): Promise<void> {
  const itemsOf = (holder: Tab): Promise<number> =>
    holder.evaluate(() => document.querySelector('tab-ring')!.ring!.snapshot().replicas.items);

  const look = async (): Promise<{ said: string; wanted: string }> => {
    const counts = await Promise.all(holders.map(itemsOf));
    const total = counts.reduce((sum, count) => sum + count);
    const said = await tab.page.locator('#summary').innerText();
    return { said: said.split(',')[0]!.replace(/s$/, ''), wanted: `${subject} ${total} replica` };
  };

  const { said, wanted } = await untilTrue(look, seen => seen.said === seen.wanted, 15_000);
  assert.equal(said, wanted);
}

/** Waits until the form says this of the last request. */
async function untilSaid(tab: Tab, text: string): Promise<void> {
  await tab.waitFor(
    wanted =>
      document
        .querySelector('ring-store')
        ?.shadowRoot?.querySelector('[part=result]')
        ?.textContent?.includes(wanted),
    {
      arg: text,
      timeoutMs: 15_000,
      what: `the form of ${tab.name} says ${text}`,
      state: () => document.querySelector('ring-store')?.shadowRoot?.textContent,
    },
  );
}

async function storeGreeting(tab: Tab): Promise<void> {
  const { key, value } = form(tab);
  await key.fill('greeting');
  await value.fill('good morning');
  await value.press('Enter');
  await untilSaid(tab, 'Stored “greeting”.');
}

/** Waits until the picture has four pins, all of replicas that are active, by peers it shows. */
async function untilPinned(tab: Tab): Promise<void> {
  await tab.waitFor(
    () => {
      const root = document.querySelector('ring-view')?.shadowRoot;
      const pins = [...(root?.querySelectorAll('[part=replica]') ?? [])];
      const held = root?.querySelectorAll('[role=option] .held.active').length;
      return pins.length === 4 && pins.every(pin => pin.matches('.active')) && held === 4;
    },
    {
      timeoutMs: 15_000,
      what: `${tab.name} shows where the four replicas are`,
      state: () =>
        [
          ...(document
            .querySelector('ring-view')
            ?.shadowRoot?.querySelectorAll('[part=replica], .held') ?? []),
        ].map(pin => pin.getAttribute('class')),
    },
  );
}

/** The peer that has the keyboard's focus, by what is said of it; null if none has. */
function focusedPeer(tab: Tab): Promise<string | null> {
  return tab.evaluate(() => {
    const focused = document.querySelector('ring-view')?.shadowRoot?.activeElement;
    return focused?.getAttribute('role') === 'option' ? focused.getAttribute('aria-label') : null;
  });
}

/** Presses the Tab key until a peer of the picture has the focus. */
async function tabToRing(tab: Tab): Promise<string> {
  for (let presses = 0; presses < 30; presses++) {
    await tab.page.keyboard.press('Tab');
    const peer = await focusedPeer(tab);
    if (peer !== null) return peer;
  }
  throw new Error('the Tab key does not lead to the ring');
}

describe('the demo, without a server', () => {
  // `elements/ring-store.page.test.ts` has the form, and `ring-view.page.test.ts` the replicas.
  long(it)(
    'carries a value from the form of one tab to that of another, and shows its replicas',
    () =>
      withBrowser({}, async browser => {
        const first = await openDemo(browser, 1);
        const second = await openDemo(browser, 2);
        await untilShown(first, 2);
        const links = await first.evaluate(() => document.querySelector('tab-ring')!.localLinks);
        assert.equal(links, 'fallback');

        const writing = form(first);
        await writing.key.fill('a colour');
        await writing.value.fill('vermilion');
        await writing.button('Store').click();
        await untilSaid(first, 'Stored “a colour”.');
        await untilPinned(first);
        await second.page
          .locator('ring-store [part=key]', { hasText: /a colour.*vermilion/s })
          .waitFor();

        const reading = form(second);
        await reading.key.fill('a colour');
        await reading.button('Read').click();
        await untilSaid(second, '“a colour” is: vermilion');
        assert.equal(await reading.value.inputValue(), 'vermilion');
        await untilPinned(second);

        await reading.button('Delete').click();
        await untilSaid(second, 'Deleted “a colour”.');
        await writing.button('Read').click();
        await untilSaid(first, 'Nothing is stored under “a colour”.');
      }),
  );

  long(it)(
    'tells what all tabs hold together, which is which, and notices their end as soon as it is told to',
    () =>
      withBrowser({}, async browser => {
        const first = await openDemo(browser, 1);
        const second = await openDemo(browser, 2);
        await storeGreeting(first);
        const says = (tab: Tab, id: string, text: string): Promise<unknown> =>
          tab.waitFor(
            ([where, wanted]) => document.getElementById(where!)?.textContent?.includes(wanted!),
            {
              arg: [id, text],
              timeoutMs: 15_000,
              what: `#${id} of ${tab.name} says ${text}`,
              state: () => document.querySelector('.together')?.textContent,
            },
          );
        for (const tab of [first, second]) {
          await tab.page.locator('#summary').scrollIntoViewIfNeeded();
          await untilSummed(tab, '2 tabs hold', [first, second]);
        }

        const title = await second.page.title();
        const name = title.split(' · ')[0]!;
        await first.page.getByRole('button', { name, exact: true }).focus();
        await first.page.keyboard.press('Enter');
        await says(first, 'wave', `${name} answered after`);
        await says(second, 'wave', 'pinged this tab');
        assert.equal(await second.page.title(), `Here! ${title}`);
        await second.waitFor(wanted => document.title === wanted, {
          arg: title,
          timeoutMs: 10_000,
        });

        const configuration = (): Promise<number[]> =>
          first.evaluate(() => {
            const { heartbeatMs, patienceMs } =
              document.querySelector('tab-ring')!.ring!.configuration;
            return [heartbeatMs, patienceMs];
          });
        assert.deepEqual(await configuration(), [450, 1_000]);
        await first.page.getByLabel('Detect a crashed tab').selectOption('patient');
        assert.deepEqual(await configuration(), [1_000, 5_000]);
        await second.close();
        await untilSummed(first, 'This tab holds', [first]);
      }),
  );

  // `elements/ring-view.page.test.ts` has the transports and the keys.
  long(it)(
    'shows the transport of its links, and is used with the keyboard: Tab leads to the ring, arrows go round it, Enter chooses',
    () =>
      withBrowser({}, async browser => {
        // On a busy machine the default, `fallback`, may choose a local link.
        const tab = await openDemo(browser, 1, '&links=never');
        for (const count of [2, 3]) await openDemo(browser, count, '&links=never');
        await untilShown(tab, 3);
        await tab.page.locator('ring-view .legend', { hasText: 'WebRTC link' }).waitFor();
        await tab.page.bringToFront();

        const self = await tabToRing(tab);
        assert.match(self, /^You, peer/);
        const press = async (key: string): Promise<string> => {
          await tab.page.keyboard.press(key);
          return (await focusedPeer(tab)) ?? 'nobody';
        };
        const places = [placeOf(self)];
        for (let i = 0; i < 3; i++) places.push(placeOf(await press('ArrowRight')));
        assert.deepEqual(
          places,
          [0, 1, 2, 3].map(step => ((places[0]! - 1 + step) % 3) + 1),
        );
        assert.equal(placeOf(await press('ArrowLeft')), ((places[0]! + 1) % 3) + 1);
        assert.match(await press('Home'), /^You, peer/);

        await tab.page.keyboard.press('ArrowRight');
        await tab.page.keyboard.press('Enter');
        await tab.waitFor(() => {
          const root = document.querySelector('ring-view')?.shadowRoot;
          const chosen = root?.querySelector('[role=option][aria-selected=true]');
          const name = /^Peer (.+?),/.exec(chosen?.getAttribute('aria-label') ?? '')?.[1];
          const details = root?.querySelector('[part=details]')?.textContent ?? '';
          return name !== undefined && details.includes(name);
        });
        // The next stop is the disclosure with the selected peer's details.
        await tab.page.keyboard.press('Tab');
        assert.equal(await focusedPeer(tab), null);
        const table = tab.page.locator('ring-view dl');
        assert.equal(await table.isVisible(), false);
        await tab.page.keyboard.press('Enter');
        await table.waitFor();
      }),
  );
});

/** `…, 2 of 3` → 2 */
function placeOf(label: string): number {
  const place = /, (\d+) of 3$/.exec(label)?.[1];
  if (place === undefined) throw new Error(`no place in "${label}"`);
  return Number(place);
}
