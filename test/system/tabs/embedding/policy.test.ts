import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, it } from 'node:test';
import { ROOT } from '../../../support/runner/files.ts';
import { buildPackage, DIST } from '../../../support/runner/package.ts';
import { long } from '../../../support/scale.ts';
import { NO_GRACE, withBrowser, type Tab } from '../harness.ts';

declare const violated: string[];

const PAGE = `<!doctype html><title>policy</title>
<script type="module" src="/tabring-elements.js"></script>
<tab-ring>
  <ring-status></ring-status><ring-view></ring-view><ring-store></ring-store><ring-log></ring-log>
  <ring-transaction></ring-transaction>
</tab-ring>`;

/** The policy that the documentation gives, for a signaling server of this machine. */
function documentedPolicy(): string {
  const page = readFileSync(join(ROOT, 'docs/operate/security.md'), 'utf8');
  const policy = /```\n(default-src[^\n]*)\n```/.exec(page)?.[1];
  assert.ok(policy, 'the page has a policy');
  return policy
    .replace('https://signaling.example.org', 'http://127.0.0.1:*')
    .replace('wss://signaling.example.org', 'ws://127.0.0.1:*');
}

/**
 * Opens two tabs that share nothing but the signaling server under a policy, has one read what the other
 * has written, and returns the directives that the page violated.
 */
function violationsUnder(policy: string): Promise<string[]> {
  const headers = { 'content-security-policy': policy };
  const pages = { '/page.html': PAGE };
  return withBrowser({ folder: DIST, pages, headers, ...NO_GRACE }, async (browser, lab) => {
    const tabs: Tab[] = [];
    for (const context of [browser.context, await browser.newContext()]) {
      await context.addInitScript(() => {
        Object.assign(window, { violated: [] });
        addEventListener('securitypolicyviolation', event =>
          violated.push(event.effectiveDirective),
        );
      });
      const tab = await browser.openTab('/page.html', context);
      await tab.evaluate(async signaling => {
        await customElements.whenDefined('tab-ring');
        const element = document.querySelector('tab-ring')!;
        Object.assign(element, { network: 'policy', signaling });
        await element.ready;
      }, lab.signaling.url);
      tabs.push(tab);
    }
    const [first, second] = tabs as [Tab, Tab];
    await first.waitFor(() => document.querySelector('tab-ring')?.ring?.status === 'joined');
    await first.evaluate(() => document.querySelector('tab-ring')!.ring!.put('from', 'the first'));
    const read = await second.evaluate(() => document.querySelector('tab-ring')!.ring!.get('from'));
    assert.equal(read, 'the first');
    const lists = tabs.map(tab => tab.evaluate(() => violated));
    return [...new Set((await Promise.all(lists)).flat())];
  });
}

describe('under a strict content security policy', () => {
  before(buildPackage);

  // The next test does the same under this policy and Trusted Types.
  long(it)('everything works with what the documentation allows', async () => {
    assert.deepEqual(await violationsUnder(documentedPolicy()), []);
  });

  it('the workers run under Trusted Types, with the documented policies', async () => {
    const page = readFileSync(join(ROOT, 'docs/operate/security.md'), 'utf8');
    const names = /`(trusted-types [^`]+)`/.exec(page)![1];
    const typed = `${documentedPolicy()}; require-trusted-types-for 'script'; ${names}`;
    assert.deepEqual(await violationsUnder(typed), []);
  });

  long(it)('only the workers are refused without worker-src, or without their policy', async () => {
    const policy = documentedPolicy().replace('worker-src blob: data:', "worker-src 'none'");
    assert.deepEqual(await violationsUnder(policy), ['worker-src']);
    const typed = `${documentedPolicy()}; require-trusted-types-for 'script'; trusted-types lit-html`;
    assert.deepEqual((await violationsUnder(typed)).sort(), [
      'require-trusted-types-for',
      'trusted-types',
    ]);
  });
});
