import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Locator, Page } from 'playwright-core';
import { withBuilt } from '../../../../bench/lab.ts';
import { isLong, long } from '../../../support/scale.ts';
import { button } from '../controls.ts';
import { withBrowser, type Tab, type TabBrowser } from '../harness.ts';
import { BUSY_LINKS } from './demo-links.ts';

/** What a phone's browser leaves for the page. */
const PHONE = { width: 390, height: 664 };

const TIMEOUT_MS = 90_000;
const SEAT_COUNT = 20;
/** The seats that the tab books alone, before the races. */
const PREBOOKED_COUNT = isLong ? 0 : SEAT_COUNT - 4;
/** Enough to fill the theatre, and to begin again. */
const RACE_COUNT = isLong ? 50 : SEAT_COUNT - PREBOOKED_COUNT + 1;
const ONE_WINNER =
  /^(\w+ \w+) got seat (\d+), and 3 other peers were refused\. The booking committed on/m;

declare const narrated: string[];

/** Runs in the page. Keeps every line, because the next event may replace one before the test sees it. */
function recordNarration(): void {
  const line = document.querySelector('#narration')!;
  Object.assign(window, { narrated: [line.textContent] });
  new MutationObserver(() => narrated.push(line.textContent)).observe(line, { childList: true });
}

/** Runs in the page. Stores how many iframes have heard `pagehide` when the page itself does. */
function countEndedFrames(): void {
  let count = 0;
  for (const { contentWindow } of document.querySelectorAll('iframe')) {
    contentWindow!.addEventListener('pagehide', () => count++);
  }
  addEventListener('pagehide', () => sessionStorage.setItem('ended frames', String(count)));
}

async function untilNarrated(tab: Tab, text: string): Promise<void> {
  await tab.waitFor(wanted => narrated.some(line => line.includes(wanted)), {
    arg: text,
    what: text,
    timeoutMs: TIMEOUT_MS,
    state: () => narrated,
  });
}

/** Runs in the page. Notes when the tab has adopted the peer of another page, and that peer has handed everything over. */
function recordRetirement(): void {
  document.querySelector('tab-ring')!.ring!.on('adoption', ({ phase }) => {
    if (phase === 'handedOver') document.body.dataset.retired = '';
  });
}

async function pressNext(page: Page): Promise<void> {
  await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
}

async function assertOnFirstScreen(page: Page, selector: string): Promise<void> {
  const { bottom, right } = await page.locator(selector).evaluate(element => {
    const box = element.getBoundingClientRect();
    return { bottom: box.bottom + scrollY, right: box.right };
  });
  assert.ok(
    bottom <= PHONE.height && right <= PHONE.width,
    `${selector} ends at ${right}, ${bottom}`,
  );
}

/** The labels of the booked seats, once there are so many. */
async function bookedSeats({ page }: Tab, count: number): Promise<string[]> {
  await page.waitForFunction(
    wanted => document.querySelectorAll('#seats .booked').length === wanted,
    count,
  );
  return page.locator('#seats .booked').evaluateAll(seats => seats.map(seat => seat.ariaLabel!));
}

/** Starts a race among four peers by `press`. Resolves to the label that its seat must get, and the winner's name. */
async function race({ page }: Tab, press: () => Promise<void>): Promise<[string, string]> {
  await press();
  await page.waitForFunction(() => document.querySelector('#tour-write')!.ariaDisabled === 'false');

  const said = await page.evaluate(() =>
    narrated.slice(narrated.lastIndexOf('Committing…')).join('\n'),
  );
  const [, name, seat] = ONE_WINNER.exec(said) ?? [];
  assert.ok(name, said);
  return [`Seat ${seat}, booked by ${name}`, name];
}

async function openFirstPage(browser: TabBrowser, query = ''): Promise<Tab> {
  const tab = await browser.openTab(`/index.html?network=tour${query}`);
  tab.page.setDefaultTimeout(TIMEOUT_MS);
  await tab.page.emulateMedia({ reducedMotion: 'reduce' }); // Animations cost processor time.
  await tab.evaluate(recordNarration);
  await tab.page.locator('#tour-write[aria-disabled=false]').waitFor();
  return tab;
}

describe('the theatre of the first page', () => {
  it('books a seat, races for one and repairs a crash, by keyboard on a phone; a reload blocks no data', () =>
    withBrowser({}, async browser => {
      const tab = await openFirstPage(browser);
      const { page } = tab;
      await page.setViewportSize(PHONE);
      const title = await page.title();
      const ownName = title.split(' · ')[0];

      await page.locator('#second-setup a').focus();
      for (const key of ['Tab', 'ArrowRight', 'ArrowDown', 'Enter']) await page.keyboard.press(key);
      const own = `Seat 12, booked by ${ownName}`;
      assert.deepEqual(await bookedSeats(tab, 1), [own]);
      await page.getByText('Seat 12 is yours').waitFor();
      await page.keyboard.press('Enter');
      await page.getByText('Refused: seat 12 is yours already.').waitFor();

      await page.keyboard.press('Tab');
      await pressNext(page);
      await untilNarrated(tab, 'run in this tab, and share the replicas');
      for (const part of ['#seats', '.tour', '#narration']) await assertOnFirstScreen(page, part);

      const [won, winner] = await race(tab, () => pressNext(page));
      await untilNarrated(tab, 'committed on 4 peers');
      const booked = await bookedSeats(tab, 2);
      assert.deepEqual(booked.toSorted(), [own, won].toSorted());

      // The picture has the winner's own commit.
      const commit = page.locator('ring-transaction');
      await commit.locator('[part=peer]').nth(3).waitFor();
      const writer = (await commit.locator('.label.self tspan').allTextContents()).join(' ');
      assert.ok((writer === 'you' ? ownName! : writer).startsWith(winner), `${writer}, ${won}`);
      await commit.locator('.items').getByText(won.split(',')[0]!).waitFor();
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), PHONE.width);

      await pressNext(page);
      await page.locator('ring-view').waitFor();
      await untilNarrated(tab, 'Repaired: all data has its 4 replicas again, on 3 peers');
      assert.equal(await page.locator('iframe').count(), 2);
      await button(page, 'Show commits').press('Enter');
      await commit.locator('.actor.gone').waitFor();

      // The reload ends all three peers. Among many keys, some had their majority on the added ones.
      await tab.evaluate(countEndedFrames);
      await page.reload();
      await page.locator('#tour-write[aria-disabled=false]').waitFor();
      const ended = await tab.evaluate(() => sessionStorage.getItem('ended frames'));
      assert.equal(ended, '2', 'the added peers end before the browser destroys any frame');
      await tab.evaluate(() =>
        document.querySelector('tab-ring')!.ring!.transaction(
          transaction => {
            for (let i = 0; i < 16; i++) transaction.put(`key ${i}`, i);
          },
          { timeoutMs: 60_000 },
        ),
      );
      assert.deepEqual(await bookedSeats(tab, 2), booked);
      assert.equal(await page.title(), title, 'the tab runs its own peer again');
    }));

  // A bundler divides the code of one page in another way than that of all pages.
  it('gives the seat to exactly one of four peers in each race, in a build of that page alone', () =>
    withBuilt(['index.html'], folder =>
      withBrowser({ folder }, async browser => {
        const tab = await openFirstPage(browser, `&${BUSY_LINKS}`);
        let expected: string[] = [];
        for (let seat = 1; seat <= PREBOOKED_COUNT; seat++) {
          await tab.page.locator(`#seats [aria-label="Seat ${seat}, free"]`).press('Enter');
          expected = await bookedSeats(tab, seat);
        }

        await button(tab.page, 'Add 3 peers').click();
        await untilNarrated(tab, 'run in this tab, and share the replicas');

        for (let i = 0; i < RACE_COUNT; i++) {
          const [won] = await race(tab, () => tab.page.locator('#tour-write').press('Enter'));
          expected.push(won);
          const booked = await bookedSeats(tab, expected.length);
          assert.deepEqual(booked.toSorted(), expected.toSorted());
          if (expected.length < SEAT_COUNT) continue;

          await tab.page.locator('#tour-write').press('Enter');
          await tab.page.getByText('All seats are taken').waitFor();
          await button(tab.page, 'Free all seats').click();
          expected = await bookedSeats(tab, 0);
        }
      }),
    ));

  it('shows a booking in every tab, and the ring in place of a commit when a tab closes', () =>
    withBrowser({}, async browser => {
      const first = await openFirstPage(browser, `&${BUSY_LINKS}`);
      const second = await openFirstPage(browser, `&${BUSY_LINKS}`);
      await untilNarrated(first, 'The ring has 2 peers');

      const seat = ({ page }: Tab): Locator => page.getByRole('button', { name: /^Seat 7,/ });
      await seat(second).click();
      const booked = await bookedSeats(first, 1);
      const colourOf = (part: Locator, property: string): Promise<string> =>
        part.evaluate(
          (element, name) => getComputedStyle(element).getPropertyValue(name),
          property,
        );
      assert.equal(
        await colourOf(seat(first), 'background-color'),
        await colourOf(second.page.locator('#own-name'), 'color'),
      );

      await button(first.page, 'Race for a seat').click();
      await untilNarrated(first, 'and 1 other peer was refused');
      await first.page.locator('ring-transaction .outcome').waitFor();
      assert.ok((await bookedSeats(second, 2)).includes(booked[0]!));

      await second.close();
      await first.page.locator('ring-view').getByText('Only this tab so far').first().waitFor();
      await untilNarrated(first, 'Repaired');
      await seat(first).click();
      await first.page.getByText('Refused: seat 7 is taken.').waitFor();
    }));

  it('takes back a report that another tab has made untrue, and follows its new name after Back', () =>
    withBrowser({ lifecycle: true }, async (browser, lab) => {
      const first = await openFirstPage(browser);
      const second = await openFirstPage(browser);

      await button(second.page, 'Seat 4, free').click();
      await bookedSeats(second, 1);
      await second.page.getByText('Seat 4 is yours').waitFor();
      await first.page.bringToFront();
      await bookedSeats(first, 1);
      await button(first.page, 'Free all seats').click();
      await second.page.bringToFront();
      await second.page.getByText('Press a seat to book it').waitFor();

      // The first tab takes over the replicas of the cached page, which then returns as a new peer.
      await second.waitFor(
        () => document.querySelector('tab-ring')!.ring!.snapshot().replicas.activeCells > 0,
      );
      const former = await second.page.locator('#own-name').innerText();
      await first.evaluate(recordRetirement);
      await second.page.goto(new URL('/demo/simulation/style.css', lab.url).href);
      await first.page.bringToFront();
      await first.page.locator('body[data-retired]').waitFor();
      await second.page.bringToFront();
      await second.page.goBack({ waitUntil: 'commit' });

      await second.waitFor(
        old => {
          const name = document.querySelector('#own-name')?.textContent;
          return name && name !== old && document.title === `${name} · tabring`;
        },
        { arg: former, what: 'the new name in the header and the title', timeoutMs: TIMEOUT_MS },
      );
    }));
});

describe('the three buttons of the bank', () => {
  // The theatre's first test presses the same buttons, and `bank.test.ts` checks the total.
  long(it)('add peers, commit a transfer among them and repair a crash; the total stays', () =>
    withBrowser({}, async browser => {
      const tab = await browser.openTab('/demo/bank/?network=tour');
      const { page } = tab;
      page.setDefaultTimeout(TIMEOUT_MS);
      await page.emulateMedia({ reducedMotion: 'reduce' });
      await tab.evaluate(recordNarration);

      await page.getByRole('button', { name: 'Add 3 peers' }).click();
      await untilNarrated(tab, 'run in this tab, and share the replicas');
      await page.locator('#tour-write').click();
      await untilNarrated(tab, 'A transfer of 10 from Hana to Ada committed on 4 peers');
      await page.locator('#tour-crash').click();
      await untilNarrated(tab, 'Repaired: all data has its 4 replicas again, on 3 peers');

      const balances = await tab.evaluate(() =>
        document
          .querySelector('tab-ring')!
          .ring!.transaction(transaction => transaction.getAll(['account/Ada', 'account/Hana'])),
      );
      assert.deepEqual(balances, [110, 90]);
      assert.equal(await page.locator('#total').textContent(), '800');
      assert.ok(await page.locator('#alarm').isHidden(), 'no read has seen another total');
    }),
  );
});
