import type { BrowserContext } from 'playwright-core';
import { prepare } from '../../../scripts/lab/browser.ts';
import { isLong } from '../../support/scale.ts';
import type { BrowserOptions, TabBrowser } from '../tabs/harness.ts';

/** The browser for sites with self-signed certificates. The flag selects the full browser, which is slower. */
export const FOR_SELF_SIGNED: BrowserOptions = isLong
  ? { args: ['--ignore-certificate-errors'] }
  : {};

/** A further context that accepts any certificate, also in the headless shell. */
export async function trustingContext({ context }: TabBrowser): Promise<BrowserContext> {
  return prepare(await context.browser()!.newContext({ ignoreHTTPSErrors: true }));
}
