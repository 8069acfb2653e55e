import { TabringError } from '../../core/kernel/errors.ts';
import { checkBrowser } from '../../runtime/platform.ts';
import { checkNetwork, checkSecret, invalid } from '../arguments.ts';
import type { CheckedOptions } from '../options.ts';

export interface ForgetOptions {
  /** The name that was given to `join`. */
  readonly network: string;
  /** The secret that was given to `join`, if any. Another secret is another network. */
  readonly secret?: string | Uint8Array | undefined;
  /** Discards the pending actions of the outbox, instead of rejecting with `busy`. Default false. */
  readonly force?: boolean | undefined;
}

/** Throws `unsupported` or `invalid-argument` unless `Tabring.forget` can be called here, with these options. */
export function checkForget(options: ForgetOptions): Pick<CheckedOptions, 'network' | 'secret'> {
  checkBrowser();
  if (typeof document === 'undefined') {
    throw new TabringError(
      'unsupported',
      'forget must be called in a page, not in a worker or Node',
    );
  }
  if (typeof options !== 'object' || options === null) {
    throw invalid('forget expects an object: { network, secret }');
  }
  return { network: checkNetwork(options.network), secret: checkSecret(options.secret) };
}
