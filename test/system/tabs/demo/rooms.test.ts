import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { builtPages } from '../../../support/runner/built.ts';
import { ROOT } from '../../../support/runner/files.ts';
import { long } from '../../../support/scale.ts';
import { Firefox, WITH_FIREFOX, type AnyTab } from '../firefox-browser.ts';
import { Lab, WEBRTC_ONLY, type Tab, type TabBrowser } from '../harness.ts';
import { roomsPage, type RoomsPage } from './rooms-page.ts';

/*
 * Goal: without an always-on peer, no write commits twice, and none commits after a removal. Method: a host and two
 * guests use the Rooms demo in three browsers. A guest's line stalls at a chosen write, so that each fault is certain
 * to meet a write in flight. Each test continues where the one before it has ended.
 */

const PATH = '/demo/rooms/';
const WAIT_MS = 60_000;
const COMMENTS = '[aria-label=Comments] .item:not(.pending) bdi';
const NOTES = '[aria-label="Private notes"] .item:not(.pending) div';
const BOOKINGS = '[aria-label=Hall] .item:not(.pending) div';
const OUTBOX = '.line [part=status]';
const STATUS = '[part=status]:not(.idle)';

type Page = Tab | AnyTab;

function call<Name extends keyof RoomsPage>(
  on: Page,
  name: Name,
  ...args: Parameters<RoomsPage[Name]>
) {
  const code = `roomsPage.${name}(...${JSON.stringify(args)})`;
  return ('page' in on ? on.page.evaluate(code) : on.evaluate(code)) as Promise<
    ReturnType<RoomsPage[Name]>
  >;
}

async function until<T>(look: () => Promise<T>, wanted: T): Promise<void> {
  assert.deepEqual(await untilTrue(look, last => isDeepStrictEqual(last, wanted), WAIT_MS), wanted);
}

/** Waits until these are the texts that begin with `start`, in any order. */
function shows(on: Page, selector: string, wanted: string[], start = ''): Promise<void> {
  const look = async () =>
    (await call(on, 'texts', selector)).filter(text => text.startsWith(start)).sort();
  return until(look, wanted.toSorted());
}

const post = (on: Page, text: string) => call(on, 'submit', 'Comments', text);
const nameOf = async (on: Page) => (await call(on, 'texts', '.who > b'))[0]!;
const press = ({ page }: Tab, name: string) =>
  page.getByRole('button', { name, exact: true }).click();

describe('Rooms in three browsers, 100 ms apart', WITH_FIREFOX, () => {
  let lab: Lab;
  let hosting: TabBrowser;
  let firefox: Firefox | undefined;
  let host: Tab;
  let chromiumGuest: Tab;
  let firefoxGuest: AnyTab;

  async function openHost(): Promise<Tab> {
    const tab = await hosting.openTab(`${PATH}?signaling=${lab.signaling.url}`);
    await shows(tab, OUTBOX, ['All changes saved']);
    return tab;
  }

  async function admit<T extends Page>(
    label: string,
    open: (link: string) => Promise<T>,
  ): Promise<T> {
    await host.page.getByLabel("New person's name").fill(label);
    await press(host, 'Invite');
    const guest = await open(await host.page.getByLabel(`Link for ${label}`).inputValue());
    await shows(guest, STATUS, [
      'You are invited. Accept only if you trust the sender of this link.',
    ]);
    await call(guest, 'click', '[part=button]');
    await shows(guest, OUTBOX, ['All changes saved']);
    return guest;
  }

  before(async () => {
    const html = readFileSync(join(await builtPages(), PATH, 'index.html'), 'utf8');
    const script = `<script>globalThis.__name ??= value => value; window.roomsPage = (${String(roomsPage)})();</script>`;
    lab = await Lab.start({
      ...WEBRTC_ONLY,
      pages: { [PATH]: html.replace('</head>', end => script + end) },
    });
    hosting = await lab.launch({ profile: true });
    firefox = await Firefox.launch();
    host = await openHost();
    chromiumGuest = await admit('Chromium', async link => (await lab.launch()).openTab(link));
    firefoxGuest = await admit('Firefox', link => firefox!.openTab(link));
  });
  after(() => Promise.all([firefox?.close(), lab.close()]));

  it('gives a room to one of two guests who both saw it free', async () => {
    await call(chromiumGuest, 'stall', 'write', 'Wish 1');
    await call(chromiumGuest, 'submit', 'Bookings', 'Wish 1');
    await until(() => call(chromiumGuest, 'isStalled'), true);
    await call(firefoxGuest, 'submit', 'Bookings', 'Wish 2');
    const booked = [`Wish 2 10:00–12:00, ${await nameOf(firefoxGuest)}`];
    await shows(host, BOOKINGS, booked, 'Wish');
    await call(chromiumGuest, 'resume', 'deliver');
    await shows(chromiumGuest, '[part=rejected] small', ['The Hall is taken at that time.']);
    await press(chromiumGuest, 'Dismiss');
    for (const page of [host, chromiumGuest, firefoxGuest]) {
      await shows(page, BOOKINGS, booked, 'Wish');
    }
  });

  it('shares presence and photos but no notes, and refuses a guest who ignores the rules', async () => {
    await shows(firefoxGuest, '.others b', [await nameOf(host), await nameOf(chromiumGuest)]);
    await call(chromiumGuest, 'submit', 'Private notes', 'Mine');
    await chromiumGuest.page
      .getByLabel('Photo')
      .setInputFiles(join(ROOT, 'demo/ring-of-nine-tabs.png'));
    await post(chromiumGuest, 'Look');
    await until(
      () => firefoxGuest.evaluate(`document.querySelector('.item img')?.naturalWidth > 0`),
      true,
    );
    await shows(chromiumGuest, NOTES, ['Mine']);
    await call(firefoxGuest, 'click', '[role=switch]');
    await shows(firefoxGuest, '.outcome', Array<string>(6).fill('Refused by the gateway'));
    assert.equal(await call(firefoxGuest, 'linkCount', 'Forged'), 1);
    await shows(firefoxGuest, NOTES, []);
  });

  it('keeps the rows of a second club from those who are not in it', async () => {
    const choose = (tab: Tab, label: string) =>
      tab.page.getByLabel('Club', { exact: true }).selectOption({ label });
    await host.page.getByText('Another club').click();
    await host.page.getByLabel('Name of the club').fill('Chess');
    await press(host, 'Create');
    await shows(host, '.clubs option', ['Chess', 'The club']);
    await shows(host, COMMENTS, []);
    await post(host, 'Opening');
    await press(host, 'Invite');
    await chromiumGuest.page.goto(await host.page.getByLabel('Link for').inputValue());
    await press(chromiumGuest, 'Accept the invitation');
    await shows(chromiumGuest, COMMENTS, ['Opening']);
    await shows(firefoxGuest, '.clubs option', ['The club']);
    await shows(firefoxGuest, COMMENTS, [], 'Opening');
    await press(chromiumGuest, 'Leave');
    await press(chromiumGuest, 'Leave the group');
    await shows(chromiumGuest, '.clubs option', ['The club']);
    await shows(chromiumGuest, COMMENTS, ['Look'], 'Look');
    await choose(host, 'The club');
  });

  long(it)(
    'commits each write once when the gateway is killed before it has answered',
    async () => {
      // Both guests use the first tab, which was the only gateway so far.
      const doomed = host;
      host = await openHost();
      await call(chromiumGuest, 'stall', 'answer', 'Kill: unanswered');
      await post(chromiumGuest, 'Kill: unanswered');
      // A second commit would bring the deleted comment back.
      await press(host, 'Delete “Kill: unanswered”');
      await shows(host, COMMENTS, [], 'Kill');
      await shows(host, OUTBOX, ['All changes saved']);
      await post(chromiumGuest, 'Kill: queued');
      await call(firefoxGuest, 'stall', 'answer', 'Kill: racing');
      await post(firefoxGuest, 'Kill: racing');
      await until(() => call(firefoxGuest, 'linkCount', 'Kill: racing'), 1);

      await doomed.kill();
      await shows(chromiumGuest, '.pending bdi', ['Kill: unanswered', 'Kill: queued']);
      await shows(firefoxGuest, '.pending bdi', ['Kill: racing']);
      for (const guest of [chromiumGuest, firefoxGuest]) await call(guest, 'resume', 'lose');
      for (const page of [chromiumGuest, firefoxGuest, host]) {
        await shows(page, OUTBOX, ['All changes saved']);
        await shows(page, COMMENTS, ['Kill: queued', 'Kill: racing'], 'Kill');
      }
      assert.ok(
        (await call(chromiumGuest, 'linkCount', 'Kill: unanswered')) > 1,
        'it was not sent again',
      );
    },
  );

  it('commits nothing of a guest after the removal, and tells the guest what was lost', async () => {
    await post(firefoxGuest, 'Removal: before');
    await shows(firefoxGuest, COMMENTS, ['Removal: before'], 'Removal');
    await press(host, `Remove ${await nameOf(firefoxGuest)} (Firefox)`);
    await call(firefoxGuest, 'stall', 'write', 'Removal: in flight');
    await post(firefoxGuest, 'Removal: in flight');
    await until(() => call(firefoxGuest, 'isStalled'), true);

    await press(host, 'Remove from the group');
    await host.page.getByText('(Firefox) was removed.').waitFor();
    await post(firefoxGuest, 'Removal: after');
    await shows(firefoxGuest, '.pending bdi', ['Removal: in flight', 'Removal: after']);
    assert.equal(await call(firefoxGuest, 'linkCount', 'Removal: in flight'), 0);
    await call(firefoxGuest, 'resume', 'deliver');
    await shows(firefoxGuest, STATUS, ['2 changes not saved'], '2');
    await shows(firefoxGuest, '.clubs p', [
      'You are in no club. Ask one of its admins for an invitation.',
    ]);
    assert.ok((await call(firefoxGuest, 'linkCount', 'Removal: in flight')) > 0);
    await post(chromiumGuest, 'Removal: another guest');
    await shows(host, COMMENTS, ['Removal: before', 'Removal: another guest'], 'Removal');
    // The host shows the comment before its confirmation has reached the guest.
    await shows(chromiumGuest, OUTBOX, ['All changes saved']);
    assert.deepEqual(await call(firefoxGuest, 'errors'), []);
    await firefoxGuest.close();
  });

  long(it)(
    'keeps an edit across a reload while the host is away, and sends it when the host is back',
    async () => {
      await host.close();
      await post(chromiumGuest, 'Offline');
      await shows(chromiumGuest, OUTBOX, ['Offline · 1 change waiting']);
      await shows(chromiumGuest, 'body.saving', []);
      await chromiumGuest.page.reload();
      await shows(chromiumGuest, '.pending bdi', ['Offline']);
      await shows(chromiumGuest, NOTES, ['Mine']);
      await shows(await openHost(), COMMENTS, ['Offline'], 'Offline');
    },
  );
});
