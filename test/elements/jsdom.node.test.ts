import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { JSDOM, VirtualConsole } from 'jsdom';
import type * as Elements from '../../src/elements/index.ts';

const PAGE = `<!doctype html><tab-ring network="jsdom" store="memory">
  <ring-status></ring-status><ring-view></ring-view><ring-store></ring-store><ring-log></ring-log>
  <ring-transaction></ring-transaction>
</tab-ring>`;

/** Node has its own of these, which a window does not take. */
const REPLACED = new Set(['AbortController', 'AbortSignal', 'Event', 'EventTarget', 'navigator']);

/** As test runners do it: the window's names beside those of Node, or in place of them. */
function enter({ window }: JSDOM): void {
  for (const name of Object.getOwnPropertyNames(window)) {
    if (name in globalThis && !REPLACED.has(name)) continue;
    const value: unknown = (window as unknown as Record<string, unknown>)[name];
    Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
  }
}

async function until(what: string, condition: () => boolean): Promise<void> {
  for (const untilMs = performance.now() + 10_000; !condition();) {
    assert.ok(performance.now() < untilMs, `not in time: ${what}`);
    await new Promise(resolve => setTimeout(resolve, 10));
  }
}

/** The words that an element shows. */
function shown(name: string): string {
  const parts = document.querySelector(name)?.shadowRoot?.children ?? [];
  const texts = [...parts].filter(part => part.localName !== 'style').map(part => part.textContent);
  return texts.join(' ').replace(/\s+/g, ' ').trim();
}

// A window without frames, sizes, media queries, databases and WebRTC.
describe('the elements in jsdom', () => {
  const errors: unknown[] = [];
  let elements: typeof Elements;

  before(async () => {
    const virtualConsole = new VirtualConsole();
    virtualConsole.on('jsdomError', error => errors.push(error));
    process.on('unhandledRejection', error => errors.push(error));
    enter(new JSDOM(PAGE, { url: 'http://localhost/', virtualConsole }));
    elements = await import('../../src/elements/index.ts');
  });

  after(() => window.close()); // Ends its timers, which would keep the process for 30 s.

  it('are defined, join a ring of one and show it', async () => {
    const element = document.querySelector('tab-ring')!;
    assert.ok(element instanceof elements.TabRing);
    const ring = await element.ready;
    await ring.put('greeting', 'hello');
    assert.equal(await ring.get('greeting'), 'hello');
    await until('the status', () => shown('ring-status').startsWith('Nobody else is here'));
    await until('the view', () => shown('ring-view').includes('1 peer on the ring'));
    await until('the log', () => shown('ring-log').includes('alone, network “jsdom”'));
    await until('a commit', () => !shown('ring-transaction').includes('No transaction yet'));
    assert.match(shown('ring-store'), /^Key Value Store Read Delete/);
  });

  it('can be taken out again, and have met no error', async () => {
    const element = document.querySelector('tab-ring')!;
    const { ring } = element;
    element.remove();
    await until('the end', () => ring?.status === 'left');
    assert.deepEqual(errors, []);
  });
});
