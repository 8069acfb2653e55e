import { TabringError } from '../../core/kernel/errors.ts';
import { checkFunction, invalid } from '../arguments.ts';
import { checkCall, giveUpAfter } from '../calls/give-up.ts';
import type { CallOptions } from '../options.ts';
import { secretsPart } from '../platform/page-platform.ts';
import type { RingParts } from '../ring-parts.ts';

export interface ChangeSecretOptions extends CallOptions {
  /**
   * Gets the new secret before anything changes. Store it beside the old one, and return a promise if that takes time.
   * After a crash, keep joining with the old one, and use the new one when that gets `secret-changed`.
   */
  readonly onSecret: (secret: string) => unknown;
}

/** See `Tabring.changeSecret`. */
export async function changeSecret(
  parts: RingParts,
  options: ChangeSecretOptions,
): Promise<string> {
  const { supervisor, environment, tab, network: name } = parts;
  checkFunction('onSecret', (options as Partial<ChangeSecretOptions> | undefined)?.onSecret);
  const timeoutMs = checkCall(options, 60_000);
  supervisor.checkNotLeft();
  const { givenUp, renew, dispose } = giveUpAfter(timeoutMs, options.signal, environment);
  try {
    const code = await Promise.race([environment.external(secretsPart.load()), givenUp]);
    const { keys } = tab;
    if (!keys) throw invalid('the network has no vault');
    return await code.asOnlyChange(keys, async () => {
      const { vault } = await Promise.race([supervisor.ready, givenUp]);
      if (!vault) throw invalid('the network has no vault');
      const onProgress = options.timeoutMs === undefined ? renew : () => {};
      const job = { onProgress, name, keys, givenUp, onSecret: options.onSecret };
      const secret = await code.changeSecret(vault, job);
      supervisor.restart('the secret has been changed');
      // The change has taken effect, even if the tab is slow to rejoin.
      await Promise.race([supervisor.ready, givenUp]).catch(() => {});
      return secret;
    });
  } catch (error) {
    const isUnknown = error instanceof TabringError && error.code === 'outcome-unknown';
    if (!isUnknown) supervisor.checkNotLeft();
    throw error;
  } finally {
    dispose();
  }
}
