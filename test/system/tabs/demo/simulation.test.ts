import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { withBrowser, type Tab } from '../harness.ts';

/** The page with many simulated peers, as a user meets it: on the screen's clock, by keyboard. */
const PAGE = '/demo/simulation/';

/** More presses than the page has stops. */
const TAB_PRESSES_MAX = 40;

function withPage(test: (tab: Tab) => Promise<void>): Promise<void> {
  return withBrowser({ isStill: true }, async browser => {
    const tab = await browser.openTab(PAGE);
    await tab.page.bringToFront();
    await test(tab);
  });
}

/** Waits until a figure of the page reads so. */
function untilFigure(tab: Tab, name: string, pattern: string): Promise<unknown> {
  return tab.waitFor(
    ([id, wanted]) => new RegExp(wanted).test(document.getElementById(id)?.textContent ?? ''),
    {
      arg: [`figure-${name}`, pattern] as const,
      timeoutMs: 45_000,
      what: `the figure ${name} reads ${pattern}`,
      state: () => document.querySelector('.figures')?.textContent?.replace(/\s+/g, ' '),
    },
  );
}

/** What has the focus: the id of a control of the page, or `stage` for the picture. */
function focused(tab: Tab): Promise<string> {
  return tab.evaluate(() => {
    let element = document.activeElement;
    while (element?.shadowRoot?.activeElement) element = element.shadowRoot.activeElement;
    return element?.id || (element?.classList.contains('stage') ? 'stage' : '');
  });
}

/** Goes there with the Tab key, as somebody without a mouse does. */
async function tabTo(tab: Tab, id: string): Promise<void> {
  for (let presses = 0; presses < TAB_PRESSES_MAX; presses++) {
    if ((await focused(tab)) === id) return;
    await tab.page.keyboard.press('Tab');
  }
  throw new Error(`the Tab key does not lead to ${id}`);
}

/** From the top of the page on. */
async function restartTabbing(tab: Tab): Promise<void> {
  await tab.evaluate(() => {
    (document.activeElement as HTMLElement | null)?.blur();
    document.querySelector('h1')?.setAttribute('tabindex', '-1');
    document.querySelector('h1')?.focus();
  });
}

async function pressButton(tab: Tab, id: string): Promise<void> {
  await restartTabbing(tab);
  await tabTo(tab, id);
  await tab.page.keyboard.press('Enter');
}

/** What the picture shows of the peer that is reached with the keyboard. */
function reachedPeer(tab: Tab): Promise<string | null | undefined> {
  return tab.evaluate(() => {
    const view = document.querySelector('ring-view')?.shadowRoot;
    const overview = view?.querySelector('ring-overview')?.shadowRoot;
    return overview?.querySelector('[role=option]')?.textContent?.trim();
  });
}

describe('the page of the simulation', () => {
  it('is linked from the first page, and links back', () =>
    withBrowser({}, async browser => {
      const tab = await browser.openTab('/index.html?network=simulation-link');
      await tab.page
        .getByRole('navigation')
        .getByRole('link', { name: 'Simulation', exact: true })
        .click();
      await tab.page.getByRole('heading', { name: /simulated/ }).waitFor();
      await tab.page.getByRole('link', { name: 'Live ring' }).click();
      await tab.waitFor(() => document.querySelector('tab-ring') !== null);
    }));

  long(it)(
    'is used with the keyboard: starts small, is cut, healed, and becomes one ring again',
    () =>
      withPage(async tab => {
        await tabTo(tab, 'peer-count');
        await tab.page.keyboard.press('Home');
        await tabTo(tab, 'reset');
        await tab.page.keyboard.press('Enter');
        await restartTabbing(tab);
        await tabTo(tab, 'speed');
        await tab.page.keyboard.press('End');
        assert.equal(await tab.page.locator('#speed').inputValue(), '10');
        await untilFigure(tab, 'peers', '^50$');
        await untilFigure(tab, 'branches', '^0$');
        await pressButton(tab, 'cut-2');
        await untilFigure(tab, 'rings', '^2$');
        await pressButton(tab, 'heal');
        assert.equal(await tab.evaluate(() => document.activeElement?.id), 'cut-2');
        await untilFigure(tab, 'merge', '^[0-9.]+ s$');
        await untilFigure(tab, 'rings', '^1$');
        await untilFigure(tab, 'branches', '^0$');
      }),
  );

  it('stops and steps, and shows the state of the peer that is chosen', () =>
    withPage(async tab => {
      await untilFigure(tab, 'rings', '^1$');
      await pressButton(tab, 'play');
      const time = async (): Promise<number> =>
        Number.parseFloat((await tab.page.locator('#figure-time').textContent()) ?? '');
      await tab.waitFor(() => document.getElementById('figure-speed')?.textContent === 'paused');
      const before = await time();
      await pressButton(tab, 'step');
      // The figures are drawn with the next frame, which a busy machine is late with.
      await tab.waitFor(
        shown =>
          Number.parseFloat(document.getElementById('figure-time')?.textContent ?? '') !== shown,
        { arg: before, what: 'a step is shown' },
      );
      const after = await time();
      assert.ok(Math.abs(after - before - 0.1) < 0.06, `${before} and then ${after}`);

      await restartTabbing(tab);
      await tabTo(tab, 'stage');
      const first = await reachedPeer(tab);
      assert.match(first ?? '', /^Peer \d+/);
      await tab.page.keyboard.press('ArrowRight');
      await tab.page.keyboard.press('Enter');
      const second = await reachedPeer(tab);
      assert.notEqual(second, first);
      const name = /^Peer \d+/.exec(second ?? '')?.[0];
      const details = await tab.page.locator('ring-overview section').textContent();
      assert.ok(name && details?.includes(name), `${details}`);
      assert.equal(
        await tab.page.locator('#crash-one').textContent(),
        `Crash ${name?.toLowerCase()}`,
      );
      await pressButton(tab, 'crash-one');
      await tab.waitFor(() => {
        const view = document.querySelector('ring-view')?.shadowRoot;
        return view?.querySelector('ring-overview')?.shadowRoot?.querySelector('section') === null;
      });
    }));

  // `demo-pages.test.ts` checks this page at the same width.
  long(it)("fits into a phone's width in both colour schemes", () =>
    withPage(async tab => {
      for (const colorScheme of ['light', 'dark'] as const) {
        await tab.page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
        await tab.page.setViewportSize({ width: 360, height: 740 });
        await untilFigure(tab, 'rings', '^1$');
        const widths = await tab.evaluate(() => {
          const { scrollWidth, clientWidth } = document.documentElement;
          return { scrollWidth, clientWidth };
        });
        assert.equal(widths.scrollWidth, widths.clientWidth, colorScheme);
      }
    }),
  );
});
