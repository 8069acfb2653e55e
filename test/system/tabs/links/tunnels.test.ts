import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { Deferred } from '../../../../src/runtime/wait.ts';
import type { Person } from '../../../../src/testing/index.ts';
import { long } from '../../../support/scale.ts';
import { DELETE_WEBRTC, NO_GRACE, withLab, type Lab } from '../harness.ts';
import type { AccessPage } from '../pages/access.ts';
import type {} from '../pages/ring.ts';
import { ringPath } from '../rings.ts';
import { TunnelSpy } from './tunnel-spy.ts';

declare const access: AccessPage;

const ACCESS = '/test/system/tabs/pages/access.html';
const SERVICES = '/test/system/tabs/pages/services.html';
const CLOSED = { network: 'club', secret: 'only the club knows it', role: 'member' } as const;

/** Direct links are tried after 15 s, and again after 30 s. */
const WAIT_MS = 60_000;

type Status = { tunnels: number; tunnelBytes: number };

/** Runs a test with Ann, and with Bob whose WebRTC is blocked. */
function withPair(test: (ann: Person, bob: Person, lab: Lab) => Promise<void>): Promise<void> {
  return withLab(NO_GRACE, async lab => {
    const network = await lab.network();
    const [ann, bob] = [await network.person(), await network.person()];
    await bob.blockWebRtc();
    await test(ann, bob, lab);
  });
}

/** Resolves to the code of the error, or `joined`. */
async function tryToJoin(page: Page, options: object): Promise<string> {
  await page.waitForFunction(() => 'Tabring' in window);
  return page.evaluate(
    given =>
      window.Tabring.join({ network: 'club', signaling: '/replaced', ...given }).then(
        ring => (window.ring = ring).status && 'joined',
        (error: { code: string }) => error.code,
      ),
    options,
  );
}

async function join(person: Person, options: object = CLOSED): Promise<Page> {
  const page = await person.open(ringPath({ wait: '1' }));
  assert.equal(await tryToJoin(page, options), 'joined');
  return page;
}

async function untilLinked(pages: readonly Page[], kind: 'tunnel' | 'direct'): Promise<void> {
  const isLinked = (wanted: string): boolean => {
    const { links } = window.ring!.snapshot();
    const kinds = links.map(link => (/peer/.test(link.kind) ? 'direct' : link.kind));
    return String(kinds) === wanted && links[0]!.state === 'open' && !links[0]!.isSuspected;
  };
  for (const page of pages) await page.waitForFunction(isLinked, kind, { timeout: WAIT_MS });
}

async function statusOf(lab: Lab): Promise<Status> {
  return (await fetch(lab.signaling.url)).json() as Promise<Status>;
}

async function untilTunnels(lab: Lab, count: number): Promise<Status> {
  const isRight = ({ tunnels }: Status): boolean => tunnels === count;
  const status = await untilTrue(() => statusOf(lab), isRight, WAIT_MS);
  assert.equal(status.tunnels, count);
  return status;
}

async function share(writer: Page, reader: Page, value: string): Promise<void> {
  await writer.evaluate(text => window.ring!.put('a telling key', text), value);
  assert.equal(await reader.evaluate(() => window.ring!.get('a telling key')), value);
}

/** While `isSilent` is true, the data channels of the page keep what they are given, as a lost route does. */
function holdData(): void {
  const send = Reflect.get(RTCDataChannel.prototype, 'send') as (data: unknown) => void;
  let held: (() => void)[] | null = null;
  RTCDataChannel.prototype.send = function (data: unknown) {
    if (held) held.push(() => this.readyState === 'open' && send.call(this, data));
    else send.call(this, data);
  };
  Object.defineProperty(window, 'isSilent', {
    set(isSilent: boolean) {
      for (const step of held ?? []) step();
      held = isSilent ? [] : null;
    },
  });
}

/** Silences the direct link of two people, and gives it back. `onIsolated` is called when Ann has noticed. */
async function outlastSilence(
  ann: Person,
  bob: Person,
  lab: Lab,
  onIsolated?: () => void,
): Promise<void> {
  await bob.unblockWebRtc();
  await bob.context.addInitScript(holdData);
  const pages = [await join(ann), await join(bob)] as const;
  await untilLinked(pages, 'direct');
  await untilTunnels(lab, 0);
  // Only the old link can return: no new one opens.
  for (const page of pages) await page.evaluate(DELETE_WEBRTC);
  await pages[1].evaluate('window.isSilent = true');
  if (onIsolated) {
    await pages[0].waitForFunction(() => window.ring!.status === 'isolated');
    onIsolated();
  }
  await untilLinked(pages, 'tunnel');
  await share(pages[1], pages[0], 'through the server');
  await pages[1].evaluate('window.isSilent = false');
  await untilLinked(pages, 'direct');
  await untilTunnels(lab, 0);
  await share(pages[0], pages[1], 'direct again');
}

describe('peers without a route', { concurrency: 2 }, () => {
  it('share data by a sealed tunnel, also after a restart, and link directly when they can', () =>
    withPair(async (ann, bob, lab) => {
      const spy = await TunnelSpy.on(bob.context);
      const pages = [await join(ann), await join(bob)] as const;
      await untilLinked(pages, 'tunnel');
      await share(pages[1], pages[0], 'a telling value '.repeat(40_000));
      const carried = Buffer.concat(spy.carried);
      assert.ok(carried.length > 640_000);
      assert.ok(!carried.includes('telling'));
      assert.ok((await statusOf(lab)).tunnelBytes > 640_000);
      assert.equal(await pages[0].evaluate(() => window.ring!.metrics().links[0]?.kind), 'tunnel');
      await pages[0].evaluate(() => window.showView());
      await pages[0].getByText('tunnel (through').waitFor({ state: 'attached' });

      await lab.stopSignaling();
      await lab.startSignaling();
      await untilLinked(pages, 'tunnel');
      await share(pages[0], pages[1], 'after the restart');

      await bob.unblockWebRtc();
      await untilLinked(pages, 'direct');
      const status = await untilTunnels(lab, 0);
      await share(pages[0], pages[1], 'direct');
      assert.equal((await statusOf(lab)).tunnelBytes, status.tunnelBytes);
    }));

  it('get a tunnel while their direct link is silent, and resume that link', () =>
    withPair(outlastSilence));

  long(it)('do so without a restart if the code of tunnels takes over a second to load', () =>
    withPair(async (ann, bob, lab) => {
      const isolated = new Deferred<void>();
      const loaded = isolated.reached.then(() => sleep(1_500));
      for (const { context } of [ann, bob]) {
        await context.route(/tunnel-socket/, route => loaded.then(() => route.continue()));
      }
      await outlastSilence(ann, bob, lab, () => isolated.reach());
    }),
  );

  long(it)('share a file with a page that has no WebRTC at all', () =>
    withPair(async (ann, bob) => {
      await bob.context.addInitScript(DELETE_WEBRTC);
      const pages: Page[] = [];
      for (const person of [bob, ann]) {
        const page = await person.open(SERVICES);
        await page.waitForFunction(() => 'start' in window);
        await page.evaluate(`start('files', { signaling: '/replaced' })`);
        pages.push(page);
      }
      const add = 'files.add(new Blob([sample(3_000_000)])).then(({ id }) => JSON.stringify(id))';
      const id = await pages[0]!.evaluate<string>(add);
      assert.equal(await pages[1]!.evaluate(`isSample(files.read(${id}), 3_000_000)`), true);
      for (const page of pages) assert.deepEqual(await page.evaluate('problems'), []);
    }),
  );

  long(it)('lose the link, and no data, if the server changes, drops or repeats a frame', () =>
    withPair(async (ann, bob, lab) => {
      const spy = await TunnelSpy.on(bob.context);
      const pages = [await join(ann), await join(bob)] as const;
      const faults = {
        changed: (frame: Buffer) => [Buffer.from(frame).fill(frame[6]! ^ 1, 6, 7)],
        dropped: () => [],
        repeated: (frame: Buffer) => [frame, frame],
      };
      await pages[0].evaluate(() => {
        window.ring!.on('trace', ({ entry }) => window.lines.push(entry.text));
      });
      for (const [name, fault] of Object.entries(faults)) {
        await untilLinked(pages, 'tunnel');
        // If both ends have called, the tunnel that is not used ends first.
        await untilTunnels(lab, 1);
        await pages[0].evaluate(() => void (window.lines = []));
        spy.onNextFrame = fault;
        await pages[0].waitForFunction(() => window.lines.join().includes('without a goodbye'));
        await untilLinked(pages, 'tunnel');
        await share(pages[1], pages[0], name);
      }
    }),
  );

  it('get no link in a closed network if the server swaps their keys', () =>
    withPair(async (ann, bob) => {
      const spy = await TunnelSpy.on(bob.context, { swapsKeys: true });
      // The attack itself works: an open network cannot notice it.
      const open = [await join(ann, {}), await join(bob, {})] as const;
      await share(open[1], open[0], 'exposed');
      for (const page of open) await page.close();
      const [host, guest] = [await join(ann), await bob.open(ringPath({ wait: '1' }))];
      const readCount = spy.readCount;
      const joining = tryToJoin(guest, { ...CLOSED, timeoutMs: 8_000 });
      assert.notEqual(await joining, 'joined');
      assert.ok(readCount > 0 && spy.readCount > readCount);
      const counters = await host.evaluate(() => window.ring!.snapshot().counters);
      assert.ok((counters['link.stranger'] ?? 0) > 0);
      assert.deepEqual(await host.evaluate(() => window.ring!.snapshot().links), []);
    }));
});

describe('a client without a route to its gateway', { concurrency: 2 }, () => {
  async function open(person: Person): Promise<Page> {
    const page = await person.open(ACCESS);
    await page.waitForFunction(() => 'access' in window);
    return page;
  }

  it('writes through a tunnel, and moves to WebRTC without losing a call', () =>
    withPair(async (ann, bob, lab) => {
      const spy = await TunnelSpy.on(bob.context);
      const [gateway, client] = [await open(ann), await open(bob)];
      const invitation = await gateway.evaluate(() => access.serve('/replaced'));
      const who = await client.evaluate(
        ({ address, secret }) => access.connect('/replaced', address, secret),
        invitation,
      );
      const insert = (id: string, size: number): Promise<string> =>
        client.evaluate(args => access.insert(...args), [id, who, size] as const);
      assert.equal(await insert('a telling id', 200_000), 'committed');
      assert.equal((await statusOf(lab)).tunnels, 1);
      assert.ok(!Buffer.concat(spy.carried).includes('telling'));

      await bob.unblockWebRtc();
      const untilMs = performance.now() + WAIT_MS;
      for (let count = 0; (await statusOf(lab)).tunnels > 0; count++) {
        assert.ok(performance.now() < untilMs, 'the client has stayed in its tunnel');
        assert.equal(await insert(`row ${count}`, 10), 'committed');
        await client.waitForTimeout(200); // A gateway limits the rate of writes.
      }
      const status = await statusOf(lab);
      assert.equal(await insert('direct', 200_000), 'committed');
      assert.deepEqual(await statusOf(lab).then(now => now.tunnelBytes), status.tunnelBytes);
    }));

  it('gets no link if the server swaps the keys', () =>
    withPair(async (ann, bob) => {
      const spy = await TunnelSpy.on(bob.context, { swapsKeys: true });
      const [gateway, client] = [await open(ann), await open(bob)];
      const { address } = await gateway.evaluate(() => access.serve('/replaced'));
      const refusal = await client.evaluate(given => access.refusal('/replaced', given), address);
      assert.match(refusal, /prove/);
      assert.ok(spy.readCount > 0);
    }));
});

describe('a page without WebRTC', () => {
  it('is refused with `unsupported` by a server without tunnels', () =>
    withLab({ signaling: ['--no-tunnels'] }, async lab => {
      const person = await (await lab.network()).person();
      await person.context.addInitScript(DELETE_WEBRTC);
      assert.equal(await tryToJoin(await person.open(ringPath({ wait: '1' })), {}), 'unsupported');
    }));
});
