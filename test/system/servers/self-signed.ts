import { isLong } from '../../support/scale.ts';
import type { BrowserOptions } from '../tabs/harness.ts';

/** The options of a context that accepts any certificate. */
export const TRUSTING = { ignoreHTTPSErrors: true };

/** Service workers need the flag too. It selects the full browser, so only the long tests have it. */
export const FOR_SELF_SIGNED: BrowserOptions = isLong
  ? { args: ['--ignore-certificate-errors'] }
  : {};
