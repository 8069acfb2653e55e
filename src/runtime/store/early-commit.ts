/**
 * Tells the browser to end the transaction without asking the page again, if that is safe. A suspended page then does
 * not block the page that adopts its peer. Returns whether it did.
 *
 * With several requests only Chromium is safe. Firefox commits the others although one of them has failed. WebKit
 * never ends the transaction if the tab closes meanwhile, and the database stays locked.
 */
export function commitEarly(transaction: IDBTransaction, requestCount: number): boolean {
  // Not by the user agent's text, which extensions and developer tools replace.
  const isFirefox = 'mozInnerScreenX' in globalThis;
  const isChromium = Reflect.get(navigator, 'userAgentData') !== undefined;
  const isSafe = requestCount <= 1 || (isFirefox ? transaction.mode === 'readonly' : isChromium);
  if (isSafe) transaction.commit();
  return isSafe;
}
