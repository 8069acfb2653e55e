import { Deferred, pause } from '../wait.ts';
import { VaultRefusal, type ServerState } from './frames.ts';
import {
  TICK_MS,
  VaultConnection,
  type Ask,
  type ConnectionSite,
  type Renewal,
} from './vault-connection.ts';
import { causeOf } from './vault-errors.ts';

/* One piece of work on a connection of its own, apart from the tab's `VaultClient`. */

const RENEWAL: Renewal = {
  type: 'renew',
  rank: 0,
  note: { status: 'starting', runner: null, cause: null, log: null },
};

type Work<T> = (ask: Ask) => Promise<T>;

export function isRefusal(error: unknown, code: VaultRefusal['code']): boolean {
  const cause = causeOf(error);
  return cause instanceof VaultRefusal && cause.code === code;
}

/** Reads without a term. The connection is never elected. Rejects as the work, the connection or `givenUp` does. */
export async function asVisitor<T>(
  site: ConnectionSite,
  givenUp: Promise<never>,
  work: Work<T>,
): Promise<T> {
  const { connection, lost, close } = open(site, { renewal: null, onState: () => {} });
  try {
    return await Promise.race([lost, givenUp, work(connection.askerOf(null))]);
  } catch (error) {
    // The requests of a refused connection fail first, and do not have the cause.
    return await Promise.race([lost, Promise.reject(error)]);
  } finally {
    close();
  }
}

/** Claims the vault, and works in that term. Begins again if another tab takes the term away. */
export async function asRunner<T>(
  site: ConnectionSite,
  givenUp: Promise<never>,
  work: Work<T>,
): Promise<T> {
  for (let pauseMs = TICK_MS; ; pauseMs *= 2) {
    const elected = new Deferred<number>();
    let isElected = false;
    // Each renewal is answered, so a claim that the server ignores during another tab's staging is repeated.
    let claimedMs = -Infinity;
    const onState = ({ term }: ServerState): void => {
      if (term !== null) elected.reach(term);
      isElected ||= term !== null;
      if (isElected || site.environment.now() < claimedMs + TICK_MS) return;
      claimedMs = site.environment.now();
      connection.send({ type: 'claim' });
    };
    const { connection, lost, close } = open(site, { renewal: RENEWAL, onState });
    try {
      connection.renew(RENEWAL);
      const term = await Promise.race([lost, givenUp, elected.reached]);
      // The work hears of a lost connection through its requests, after the answers that came before.
      return await Promise.race([givenUp, work(connection.askerOf(term))]);
    } catch (error) {
      if (!isRefusal(error, 'superseded')) throw error;
    } finally {
      close();
    }
    // Two tabs that claimed again at once would keep taking the term from each other.
    await Promise.race([givenUp, pause(site.environment, pauseMs)]);
  }
}

function open(
  site: ConnectionSite,
  { renewal, onState }: { readonly renewal: Renewal | null; onState(state: ServerState): void },
): { connection: VaultConnection; lost: Promise<never>; close(): void } {
  const lost = new Deferred<never>();
  const connection = new VaultConnection(site, { onState, onLost: error => lost.fail(error) });
  const tick = (): void => {
    cancel = site.environment.after(TICK_MS, tick);
    connection.tick(renewal);
  };
  let cancel = site.environment.after(TICK_MS, tick);
  const close = (): void => {
    cancel();
    connection.close();
  };
  return { connection, lost: lost.reached, close };
}
