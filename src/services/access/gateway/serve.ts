import type { Tabring } from '../../../index.ts';
import { reporterOf } from '../../../kit/listeners.ts';
import { simulatedStorage } from '../../../kit/simulated-storage.ts';
import { Deferred, withTimeout, type WaitOptions } from '../../../kit/waiting.ts';
import { ringAcceptor } from '../channels/ring-acceptor.ts';
import { simulatedAcceptor } from '../channels/simulated-acceptor.ts';
import { AccessError, checks } from '../errors.ts';
import { checkCrypto } from '../protocol/proof.ts';
import type { GroupOptions, Permission, Rule, RuleUser } from './allow.ts';
import { Authority } from './authority.ts';
import { Gateway, type GatewayParts } from './gateway.ts';
import { LIMITS } from './limits.ts';
import { Rules } from './rules.ts';

/** Options of `serve`. */
export interface ServeOptions extends WaitOptions {
  /** The results of `allow`. What no rule allows is refused. */
  readonly rules: readonly Rule[];
  /** Raise it with every change of rules or actions. Gateways with a lower one then stop serving. Default 0. */
  readonly version?: number | undefined;
  /** Who may take part in the presence of each name. `:group` in a name stands for the id of a group, and makes the level that in the group. */
  readonly presence?: Readonly<Record<string, Permission<{ readonly group?: string }>>> | undefined;
  /** Who may create groups, and whom their invitations admit. */
  readonly groups?: GroupOptions | undefined;
  /**
   * The bytes of attachments that each person may have: a number, or a synchronous function. For a newcomer it is asked
   * about the inviter, whose quota they share. Default 1 GiB.
   */
  readonly fileBytes?: number | ((call: { readonly user: RuleUser }) => number) | undefined;
  /** Gets the errors of rules, actions and listeners, whose texts clients do not see. Default: `reportError`. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Makes this peer a gateway. Resolves when it has tried to read the ring once; `status` has the result. */
export function serve(ring: Tabring, options: ServeOptions): Promise<Gateway> {
  return serveWith(ring, options, {});
}

/** `serve` with other parts, for simulated links. */
export async function serveWith(
  ring: Tabring,
  options: ServeOptions,
  others: Partial<GatewayParts>,
): Promise<Gateway> {
  checks.ring(ring);
  const {
    rules,
    version = 0,
    presence = {},
    groups,
    fileBytes = 2 ** 30,
    onError,
  } = checks.wait(options);
  if (typeof fileBytes !== 'function' && !(typeof fileBytes === 'number' && fileBytes >= 0)) {
    throw checks.refusal('fileBytes', 'a number of bytes or a function', fileBytes);
  }
  checks.integer('version', version, [0, Number.MAX_SAFE_INTEGER]);
  checks.optional('function', { onError });
  checkCrypto();
  const reporter = reporterOf(ring.environment, onError);
  const isSimulated = simulatedStorage(ring, 'access', () => true) ?? false;
  if (!isSimulated && ring.contactOptions.signaling !== null && !ring.hasSecret) {
    throw new AccessError(
      'invalid-argument',
      'a gateway needs a closed network, or any client could join as a peer and bypass the rules: pass secret to Tabring.join, or TABRING_SECRET to tabring-member',
    );
  }
  const parts: GatewayParts = {
    ring,
    version,
    reporter,
    rules: new Rules(ring, { rules, presence, groups }, reporter),
    fileBytes,
    limits: LIMITS,
    Authority,
    acceptor: address =>
      isSimulated
        ? simulatedAcceptor(ring, address)
        : ringAcceptor(ring, address, error => reporter.reportError(error)),
    ...others,
  };
  const ready = new Deferred<void>();
  const gateway = new Gateway(parts, () => ready.reach());
  try {
    await withTimeout(ring.environment, options, AccessError, () => ready.reached);
  } catch (error) {
    await gateway.close();
    throw error;
  }
  return gateway;
}
