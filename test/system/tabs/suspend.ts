import type { Tab } from './harness.ts';

/**
 * Stops the page without an event, and with its locks held, as Safari does to a tab in the background. Resolves to a
 * function that wakes it up.
 */
export async function suspend(tab: Tab, stop = betweenTransactions): Promise<() => Promise<void>> {
  // The debugger stops the page alone, so its workers are silenced.
  for (const worker of tab.page.workers()) {
    await worker.evaluate(() => void (BroadcastChannel.prototype.postMessage = () => {}));
  }
  return block(tab, stop);
}

/**
 * Stops the page's own thread, as a long task does. `stop` runs in the page, and chooses the moment. Resolves to a
 * function that lets the page continue.
 */
export async function block(tab: Tab, stop = betweenTransactions): Promise<() => Promise<void>> {
  const session = await tab.page.context().newCDPSession(tab.page);
  await session.send('Debugger.enable');
  const paused = new Promise(resolve => session.once('Debugger.paused', resolve));
  await tab.evaluate(stop);
  await paused;
  return async () => void (await session.send('Debugger.resume'));
}

export function betweenTransactions(): void {
  let openCount = 0;
  let quietCount = 0;
  const { transaction } = IDBDatabase.prototype;
  IDBDatabase.prototype.transaction = function (...args) {
    const begun = transaction.apply(this, args);
    openCount += 1;
    for (const end of ['complete', 'abort']) begun.addEventListener(end, () => (openCount -= 1));
    return begun;
  };
  const timer = setInterval(() => {
    quietCount = openCount === 0 ? quietCount + 1 : 0;
    if (quietCount < 10) return;
    clearInterval(timer);
    // oxlint-disable-next-line no-debugger -- This is what suspends the page.
    debugger;
  }, 20);
}
