import { TabringError } from '../../core/kernel/errors.ts';
import { checkBrowser } from '../../runtime/platform.ts';
import { checkNetwork, invalid, secretOf } from '../arguments.ts';
import type { CheckedOptions } from '../options.ts';

/** Names a network for `Tabring.pending`. */
export interface PendingOptions {
  /** The name that was given to `join`. */
  readonly network: string;
  /** The secret that was given to `join`, if any. Another secret is another network. */
  readonly secret?: string | Uint8Array | undefined;
}

export interface ForgetOptions extends PendingOptions {
  /** Discards the pending and rejected actions of the outbox, instead of rejecting with `busy`. Default false. */
  readonly force?: boolean | undefined;
}

/** Throws `unsupported` or `invalid-argument` unless this method of `Tabring` can be called here, with these options. */
export function checkStored(
  method: 'forget' | 'pending',
  options: PendingOptions,
): Pick<CheckedOptions, 'network' | 'secret'> {
  checkBrowser();
  if (typeof document === 'undefined') {
    throw new TabringError(
      'unsupported',
      `${method} must be called in a page, not in a worker or Node`,
    );
  }
  if (typeof options !== 'object' || options === null) {
    throw invalid(`${method} expects an object: { network, secret }`);
  }
  return { network: checkNetwork(options.network), secret: secretOf(options) };
}
