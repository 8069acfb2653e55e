import type { Session } from '../../runtime/session-contract.ts';

/** From this degree on, a crowd's data survives two crashes in quick succession. */
const CROWD_DEGREE = 6;

/** A newcomer can hear of the crowd before it hears of a vault or an always-on peer, so it waits this long. */
const CONFIRM_MS = 10_000;

/** The networks of which this page has warned. The tabs of a simulation share this set, as they share the console. */
const warnedNetworks = new Set<string>();

/**
 * Tells the developer, once for each page and network, that a crowd holds the only copies of its data, and has too few
 * of them. Such a network works in every short test, and is blocked for good after some hours in production.
 */
export class CrowdWarning {
  readonly #network: string;
  /** The network has had a vault or an always-on peer. Both keep the data while they restart, too. */
  #hasLastingCopy = false;
  #crowdSinceMs: number | null = null;

  constructor(network: string) {
    this.#network = network;
  }

  /** Call it after each change of the ring. */
  check(session: Session | null, nowMs: number): void {
    const peer = session?.driver?.peer;
    const degree = peer?.ring.state.terms?.degree;
    if (!session || !peer || degree === undefined || degree >= CROWD_DEGREE) return;
    if (this.#hasLastingCopy || warnedNetworks.has(this.#network)) return;

    const { own, candidates, isCrowd } = peer.roster;
    const hasAlwaysOn = [own, ...candidates].some(({ traits }) => traits.role === 'always-on');
    this.#hasLastingCopy = hasAlwaysOn || session.vault !== null;
    if (!isCrowd || this.#hasLastingCopy) return;

    this.#crowdSinceMs ??= nowMs;
    if (nowMs - this.#crowdSinceMs < CONFIRM_MS) return;

    // While the data waits for a missing peer, a newcomer cannot tell whether that is an always-on peer.
    if (peer.keeper?.awaited().reason) return;

    warnedNetworks.add(this.#network);
    // oxlint-disable-next-line no-console -- No call fails, so no error can carry the message.
    console.warn(
      `tabring: people keep coming and going in "${this.#network}", and only their browsers hold its data, with replicationDegree: ${degree}. Two crashes within seconds can block it for good. Found the network with replicationDegree: 6, or add a vault: see tabring/docs/operate/crowds.md.`,
    );
  }
}
