import { TabringError } from '../../core/kernel/errors.ts';
import { SPACE, type Id } from '../../core/kernel/identifier.ts';
import { assert, type PeerRef } from '../../core/kernel/machine.ts';
import { invalid, JOIN_TIMEOUT_MS } from '../arguments.ts';
import { checkCall, giveUpAfter } from '../calls/give-up.ts';
import type { CallOptions } from '../options.ts';
import type { Calls } from '../calls/calls.ts';
import type { Session } from '../../runtime/session-contract.ts';
import { drain } from './drain.ts';

/** What a relocation needs of the `Supervisor`. */
interface Relocatable {
  readonly calls: Calls;
  readonly session: Session | null;
  readonly self: PeerRef;
  restartAt(position: Id, prepare: () => Promise<void>): Promise<void>;
}

/**
 * Implements `Tabring.relocate`. The peer restarts with its store, as after a reload, and asks for another position.
 * It keeps its replicas until the usual placement rules move them, so only the difference is copied.
 */
export async function relocate(
  supervisor: Relocatable,
  position: Id,
  options: CallOptions,
): Promise<void> {
  if (!Number.isInteger(position) || position < 0 || position >= SPACE) {
    const given = typeof position === 'number' ? position : typeof position;
    throw invalid(`position must be an integer from 0 to ${SPACE - 1}, got ${given}`);
  }
  const timeoutMs = checkCall(options, JOIN_TIMEOUT_MS);
  const { givenUp, dispose } = giveUpAfter(timeoutMs, options.signal, supervisor.calls.environment);
  try {
    const lookup = supervisor.calls.read({ type: 'lookup', key: position }, options);
    const found = await Promise.race([lookup, givenUp]);
    assert(found.type === 'found', 'a lookup is answered with an owner');
    if (found.owner.position !== position) {
      const moved = supervisor.restartAt(position, () =>
        Promise.race([quiet(supervisor), givenUp]),
      );
      await Promise.race([moved, givenUp]);
    }
  } finally {
    dispose();
  }
  if (supervisor.self.position !== position) {
    throw new TabringError('conflict', `position ${position} is taken, or its owner refused it`);
  }
}

/** Resolves when a restart would leave no write or message of this tab with an unknown outcome. */
async function quiet({ calls, session }: Relocatable): Promise<void> {
  if (await drain(calls, session)) return;
  throw new TabringError('busy', 'the tab cannot move while its writes or requests continue');
}
