import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { long } from '../../../support/scale.ts';
import { Firefox, WITH_FIREFOX, type AnyTab } from '../firefox-browser.ts';
import { DELETE_WEBRTC, NO_GRACE, withLab, type Lab } from '../harness.ts';
import { ringPath } from '../rings.ts';
import { WebKit, WITH_WEBKIT } from './webkit-browser.ts';

const WAIT_MS = 60_000;
const COUNT = `ring.transaction(async tx => tx.put('count', ((await tx.get('count')) ?? 0) + 1))`;

type Engine = { readonly name: string; open(url: string): Promise<AnyTab> };

async function until(tab: AnyTab, expression: string, expected: unknown): Promise<void> {
  const isRight = (value: unknown): boolean => isDeepStrictEqual(value, expected);
  // A page that is reloading cannot evaluate.
  const read = (): Promise<unknown> => tab.evaluate(expression).catch(String);
  assert.deepEqual(await untilTrue(read, isRight, WAIT_MS), expected, expression);
}

/** Joins without WebRTC, so that every write and goodbye passes a tunnel. */
async function join(tab: AnyTab, lab: Lab): Promise<void> {
  const options = {
    ...{ network: 'club', secret: 'only the club knows it', role: 'member', vault: true },
    signaling: lab.signaling.url,
  };
  await until(tab, `'Tabring' in window && !window.ring`, true);
  await tab.evaluate(`(async () => {
    ${DELETE_WEBRTC};
    window.ring = await Tabring.join(${JSON.stringify(options)});
    window.goodbyes = [];
    ring.on('trace', ({ entry: { data } }) => {
      if (data?.type === 'link.down' && data.isCertain) goodbyes.push(data.peer);
    });
  })()`);
}

/** Ends a tab's page, and waits until another tab has heard its goodbye. */
async function leave(tab: AnyTab, witness: AnyTab, end: () => Promise<unknown>): Promise<void> {
  const [id, other] = [await tab.evaluate('ring.id'), await witness.evaluate('ring.id')];
  const kindOf = (peer: unknown): string =>
    `ring.metrics().links.find(link => link.peer === '${String(peer)}')?.kind`;
  await until(witness, kindOf(id), 'tunnel');
  await until(tab, kindOf(other), 'tunnel');
  await witness.evaluate('void (goodbyes.length = 0)');
  await end();
  await until(witness, `goodbyes.includes('${String(id)}')`, true);
}

/** All engines join. Then the tab of each one in `leavers` reloads and closes. */
async function takeTurns(
  engines: readonly Engine[],
  leavers: readonly string[],
  lab: Lab,
): Promise<void> {
  const url = new URL(ringPath({ wait: '1' }), lab.url).href;
  const tabs: AnyTab[] = [];
  for (const engine of engines) {
    tabs.push(await engine.open(url));
    await join(tabs.at(-1)!, lab);
    await tabs.at(-1)!.evaluate(COUNT);
  }
  for (const [turn, name] of leavers.entries()) {
    const at = engines.findIndex(each => each.name === name);
    const engine = engines[at]!;
    const [tab, witness] = [tabs[at]!, tabs[(at + 1) % tabs.length]!];
    await leave(tab, witness, () => tab.evaluate('void setTimeout(() => location.reload())'));
    await join(tab, lab);
    await tab.evaluate(COUNT);
    await leave(tab, witness, () => tab.close());
    await witness.evaluate(COUNT);
    tabs[at] = await engine.open(url);
    await join(tabs[at], lab);
    assert.equal(await tabs[at].evaluate(`ring.get('count')`), 5 + 2 * turn, engine.name);
  }
}

describe('Chromium, Firefox and WebKit', () => {
  const skip = WITH_FIREFOX.skip || WITH_WEBKIT.skip;
  const share = (leavers: readonly string[]): Promise<void> =>
    withLab(NO_GRACE, lab =>
      WebKit.run(async webkit => {
        const [chromium, firefox] = [await lab.launch(), await Firefox.launch()];
        const inChromium = async (url: string): Promise<AnyTab> => {
          const tab = await chromium.openTab(url);
          return { evaluate: code => tab.page.evaluate(code), close: () => tab.close() };
        };
        const engines = [
          { name: 'Chromium', open: inChromium },
          { name: 'Firefox', open: (url: string) => firefox.openTab(url) },
          { name: 'WebKit', open: (url: string) => webkit.openTab(url) },
        ];
        try {
          await takeTurns(engines, leavers, lab);
        } finally {
          await firefox.close();
        }
      }),
    );

  it('share a network with a vault, and WebKit reloads and closes with a goodbye', { skip }, () =>
    share(['WebKit']),
  );

  // `lifecycle/lifecycle.test.ts` and `firefox.test.ts` have the goodbyes of the other two.
  long(it)(
    'share a network with a vault, and each reloads and closes with a goodbye',
    { skip },
    () => share(['Chromium', 'Firefox', 'WebKit']),
  );
});
