import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { withBrowser, withLab, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/ring.ts';
import { get, put, ringPath, untilPerfect } from '../rings.ts';

const NETWORK = 'the-family';
const SECRET = 'correct horse battery staple';

type Way = { readonly secret?: string; readonly mayFound?: boolean };

/** Joins, and gives the code of the error if that fails. */
function join(tab: Tab, lab: Lab, way: Way): Promise<string> {
  return tab.evaluate(
    options =>
      window.Tabring.join(options).then(
        ring => {
          window.ring = ring;
          return ring.network;
        },
        (error: { code: string }) => error.code,
      ),
    { network: NETWORK, signaling: lab.signaling.url, ...way },
  );
}

/** All that a page says to servers, and hears from them. */
function overhear({ page }: Tab): string[] {
  const said: string[] = [];
  page.on('request', request => said.push(request.url(), request.postData() ?? ''));
  page.on('websocket', socket => {
    said.push(socket.url());
    for (const event of ['framesent', 'framereceived'] as const) {
      socket.on(event as 'framesent', ({ payload }) => said.push(String(payload)));
    }
  });
  return said;
}

describe('a closed network', () => {
  it('lets in who knows the secret and nobody else, and tells the server neither name nor content', () =>
    withLab({ signaling: true }, async lab => {
      const browsers: TabBrowser[] = await Promise.all([lab.launch(), lab.launch()]);
      const open = (i: number): Promise<Tab> => browsers[i]!.openTab(ringPath({ wait: '' }));
      const members = await Promise.all([open(0), open(1)]);
      const said = members.map(overhear);
      for (const tab of members) assert.equal(await join(tab, lab, { secret: SECRET }), NETWORK);
      await untilPerfect(members);
      await put(members[0], 'greeting', 'for the family');
      assert.equal(await get(members[1], 'greeting'), 'for the family');
      for (const secret of ['another one', undefined]) {
        const stranger = await open(0);
        const way = { mayFound: false, ...(secret !== undefined && { secret }) };
        assert.equal(await join(stranger, lab, way), 'nobody-there');
        await stranger.close();
      }
      const heard = said.flat().join('\n');
      assert.match(heard, /closed/, 'the server is asked for something');
      for (const word of [NETWORK, SECRET, 'greeting', 'for the family']) {
        assert.ok(!heard.includes(word), word);
      }
    }));

  long(it)('is there again for who comes back with its secret, and not by its name alone', () =>
    withBrowser({ signaling: true, profile: true }, async (browser, lab) => {
      const first = await browser.openTab(ringPath({ wait: '' }));
      await join(first, lab, { secret: SECRET });
      await put(first, 'greeting', 'hello');
      await first.close();
      const again = await browser.openTab(ringPath({ wait: '' }));
      assert.equal(await join(again, lab, { mayFound: false }), 'nobody-there');
      assert.equal(await join(again, lab, { mayFound: false, secret: SECRET }), NETWORK);
      assert.equal(await get(again, 'greeting'), 'hello');
    }),
  );
});
