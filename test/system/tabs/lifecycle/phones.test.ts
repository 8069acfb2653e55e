import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Page } from 'playwright-core';
import { waitFor } from '../../../../scripts/lab/lab.ts';
import type { JoinOptions, TabringError } from '../../../../src/index.ts';
import type { Files } from '../../../../src/services/files/index.ts';
import type { Player } from '../../../../src/services/streams/index.ts';
import type { Person, TestNetwork } from '../../../../src/testing/index.ts';
import { long } from '../../../support/scale.ts';
import { NO_GRACE, withLab } from '../harness.ts';
import type {} from '../pages/ring.ts';
import type {} from '../pages/services.ts';

/* Browsers that pass for phones. A lock hides their pages, and then stops them and ends their connections. */

const PAGE = '/test/system/tabs/pages/services.html';
const VAULT = { vault: true, secret: 'the secret of this room' };
const KEEPS_RUNNING = { runsForMs: Infinity };
const PHOTO_BYTES = 3_000_000;

declare const files: Files;
declare const start: (network: string, options: Partial<JoinOptions>) => Promise<void>;
declare const sample: (size: number) => Uint8Array<ArrayBuffer>;
declare const isSample: (data: Blob, size: number) => Promise<boolean>;
declare const seen: {
  board?: unknown;
  obstacle?: string;
  joined: Promise<void>;
  outcome: Promise<unknown>;
};
declare const show: { readonly player: Player; readonly states: string[] };

type Phone = { readonly person: Person; readonly page: Page };

const withNetwork = (test: (net: TestNetwork) => Promise<void>) => () =>
  withLab(NO_GRACE, async lab => test(await lab.network()));

/** Opens the page, which begins to join. */
async function open(person: Person, options: Partial<JoinOptions> = {}): Promise<Page> {
  const page = await person.open(PAGE);
  await page.waitForFunction(`'start' in window`);
  await page.evaluate(given => {
    const onObstacle = ({ code }: TabringError): void => void (seen.obstacle = code);
    const joined = start('room', {
      signaling: 'https://signaling.invalid/',
      ...given,
      onObstacle,
    }).then(
      () => void window.ring!.observe('board', value => (seen.board = value), { onError() {} }),
    );
    Object.assign(window, { seen: { joined } });
  }, options);
  return page;
}

async function enter(net: TestNetwork, options: Partial<JoinOptions> = {}): Promise<Phone> {
  const person = await net.person({ isPhone: true });
  const page = await open(person, options);
  await page.evaluate(() => seen.joined);
  return { person, page };
}

const move = (page: Page, board: string) =>
  page.evaluate(given => window.ring!.put('board', given), board);

const shows = (page: Page, board: string) =>
  waitFor(page, given => seen.board === given, { arg: board, timeoutMs: 30_000 });

/** A busy machine may need longer than a phone would give, so the page is stopped only after its hand-over. */
async function lockAfterHandOver(locked: Phone, other: Phone): Promise<void> {
  const id = await locked.page.evaluate(() => window.ring!.id);
  await locked.person.lock(KEEPS_RUNNING);
  await waitFor(
    other.page,
    async given => {
      const ring = window.ring!;
      const { vault } = ring.snapshot();
      if (vault) return vault.status === 'running' && vault.runner !== given;
      return (await ring.replicas('board')).every(
        ({ owner, state }) => owner?.peer !== given && state === 'active',
      );
    },
    { arg: id, timeoutMs: 30_000 },
  );
  await locked.person.lock({ runsForMs: 0 });
}

describe('a phone in a pocket', () => {
  for (const [setup, options, test] of [
    ['without a vault', {}, it],
    ['with a vault', VAULT, long(it)], // `api/phones/pocket.sim` hands a vault's run over.
  ] as const) {
    test(
      `finishes the writes begun 0 and 50 ms before, holds nobody up, and catches up, ${setup}`,
      withNetwork(async net => {
        const [ann, bob] = [await enter(net, options), await enter(net, options)];
        for (const [locked, other, beforeMs] of [
          [ann, bob, 0],
          [bob, ann, 50],
        ] as const) {
          await net.settled();
          // The page holds the event back until its write is under way.
          await locked.page.evaluate(delayMs => {
            const onHidden = (event: Event): void => {
              seen.outcome = window
                .ring!.put('board', `saved ${delayMs}`)
                .then(() => 'saved', String);
              if (delayMs === 0) return;
              event.stopImmediatePropagation();
              setTimeout(() => document.dispatchEvent(new Event('visibilitychange')), delayMs);
            };
            addEventListener('visibilitychange', onHidden, { capture: true, once: true });
          }, beforeMs);
          await locked.person.lock(KEEPS_RUNNING);
          assert.equal(await locked.page.evaluate(() => seen.outcome), 'saved');
          await lockAfterHandOver(locked, other);
          await shows(other.page, `saved ${beforeMs}`);
          await move(other.page, `answered ${beforeMs}`);
          await locked.person.unlock();
          await shows(locked.page, `answered ${beforeMs}`);
        }
      }),
    );
  }

  it(
    'sends a picked photo, and goes on playing a stream, while its page is hidden',
    withNetwork(async net => {
      const [ann, bob] = [await enter(net), await enter(net)];
      await bob.page.evaluate(async () => {
        const context = new AudioContext();
        const [tone, microphone] = [
          new OscillatorNode(context),
          context.createMediaStreamDestination(),
        ];
        tone.connect(microphone);
        tone.start();
        await window.streams.publish(window.ring!, 'talk', microphone.stream);
      });
      await ann.page.evaluate(() => {
        const [player, states] = [window.streams.watch(window.ring!, 'talk'), [] as string[]];
        player.addEventListener('change', () => states.push(player.state));
        Object.assign(window, { show: { player, states } });
      });
      const plays = () =>
        waitFor(ann.page, () => show.player.state === 'playing', { timeoutMs: 30_000 });
      await plays();
      await ann.page.evaluate(() => void (show.states.length = 0));
      await ann.person.lock(KEEPS_RUNNING);
      const id = await ann.page.evaluate(
        async size => (await files.add(new Blob([sample(size)]))).id,
        PHOTO_BYTES,
      );
      const hasArrived = bob.page.evaluate(
        async ([given, size]) => isSample(await files.blob(given), size),
        [id, PHOTO_BYTES] as const,
      );
      assert.equal(await hasArrived, true);
      await plays();
      await ann.person.unlock();
      await move(ann.page, 'e4');
      // A busy machine may stall the stream, but the viewer never loses its source.
      const states = await ann.page.evaluate(() => show.states);
      assert.deepEqual(
        states.filter(state => state !== 'playing' && state !== 'stalled'),
        [],
      );
    }),
  );

  // `api/phones/pocket.sim` has the same story.
  long(it)(
    'makes a newcomer wait for its data, and says why',
    withNetwork(async net => {
      const ann = await enter(net);
      await move(ann.page, 'e4');
      await ann.person.lock();
      let hasRun = false;
      const timer = ann.page.evaluate(() => new Promise(resolve => setTimeout(resolve)));
      const ran = timer.then(() => (hasRun = true));
      const page = await open(await net.person({ isPhone: true }));
      await waitFor(page, () => seen.obstacle === 'data-away', { timeoutMs: 30_000 });
      assert.equal(hasRun, false);
      await ann.person.unlock();
      await Promise.all([ran, shows(page, 'e4')]);
    }),
  );

  it(
    'makes no newcomer wait after its page was closed with all of the data',
    withNetwork(async net => {
      const ann = await enter(net, { store: 'memory' });
      await move(ann.page, 'e4');
      await ann.person.lock(KEEPS_RUNNING);
      await ann.page.goto('about:blank');
      const { page } = await enter(net);
      assert.equal(await page.evaluate(() => seen.obstacle), undefined);
    }),
  );
});
