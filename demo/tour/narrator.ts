import { TabringError, type PeerId, type RingMember, type Tabring } from 'tabring';
import { peerName } from 'tabring/elements';
import { counted } from '../frame/words.ts';

const POLL_MS = 500;
/** How long the result of a button stays before an event may replace it. */
const READING_MS = 2_500;
/** Larger groups of peers are counted, and not named. */
const NAME_COUNT_MAX = 3;
/** Each of a network's slots has one cell for each replica. */
const SLOT_COUNT = 1_024;
const LIST = new Intl.ListFormat('en-GB');

/** Reports arrivals, departures and repairs, as surveys of the ring find them. A calm ring costs no messages. */
export class Narrator {
  readonly #ring: Tabring;
  readonly #key: string;
  readonly #say: (text: string) => void;
  readonly #crashed = new Set<PeerId>();
  /** Peers that have ended since the last complete repair. */
  readonly #lost = new Set<PeerId>();
  /** The peers of the last survey, without adopted ones. */
  #running: readonly PeerId[] | undefined;
  #surveyedPeers = '';
  #lastText = '';
  #reading: Promise<void> | undefined;

  /** The report of a repair names the replicas of `key`. */
  constructor(ring: Tabring, key: string, say: (text: string) => void) {
    this.#ring = ring;
    this.#key = key;
    this.#say = say;
  }

  /** Runs until the ring has left. */
  async run(): Promise<void> {
    while (this.#ring.status !== 'left') {
      try {
        if (!document.hidden) await this.#poll();
      } catch (error) {
        // A changing ring may lose a survey. The next poll repeats it, and the header reports lasting problems.
        if (!(error instanceof TabringError)) throw error;
      }
      await new Promise(resolve => setTimeout(resolve, POLL_MS));
    }
  }

  /** Records peers whose arrival the page has reported itself. */
  noteAdded(peers: readonly PeerId[]): void {
    this.#running = [...new Set([...(this.#running ?? [this.#ring.id]), ...peers])];
  }

  /** Shows the result of a button for long enough to be read. */
  announce(text: string): void {
    this.#say(text);
    this.#reading = new Promise(resolve => setTimeout(resolve, READING_MS));
  }

  /** A survey cannot tell a crash from a closed tab. */
  noteCrash(peer: PeerId): void {
    this.#crashed.add(peer);
    this.#say(`${peerName(peer)} crashed.`);
  }

  async #poll(): Promise<void> {
    const { pred, successors, members: known } = this.#ring.snapshot();
    const peers = JSON.stringify([pred, successors, known.map(({ ref }) => ref)]);
    if (peers === this.#surveyedPeers && this.#lost.size === 0) return;
    const before = this.#running;
    const members = await this.#ring.survey();
    if (before !== this.#running) return; // The survey may lack the peers that were added meanwhile.
    const skipped = this.#skippedBy(members);
    this.#surveyedPeers = skipped.length > 0 ? '' : peers;

    const running = members.filter(({ isAdopted }) => !isAdopted).map(({ ref }) => ref.peer);
    running.push(...skipped);
    const arrived = running.filter(peer => before && !before.includes(peer));
    this.#running = running;
    for (const peer of [
      ...(before ?? []),
      ...members.filter(isRecovering).map(({ ref }) => ref.peer),
    ]) {
      this.#lost.add(peer);
    }
    for (const peer of running) this.#lost.delete(peer);
    for (const peer of arrived) this.#crashed.delete(peer);

    if (arrived.length > 0) {
      await this.#report(
        `${namesOf(arrived)} joined. The ring has ${counted(running.length, 'peer')}.`,
      );
    } else if (this.#lost.size > 0) {
      const loss = this.#describeLoss();
      await this.#report(`${loss} ${await this.#checkRepair(running, members)}`);
    }
  }

  /** A survey of a changing ring can skip a peer that still answers on its link. */
  #skippedBy(members: readonly RingMember[]): PeerId[] {
    const { links } = this.#ring.snapshot();
    return links
      .filter(({ state, isSuspected }) => state === 'open' && !isSuspected)
      .map(({ peer }) => peer)
      .filter(
        peer => this.#running?.includes(peer) && !members.some(({ ref }) => ref.peer === peer),
      );
  }

  #describeLoss(): string {
    const lost = [...this.#lost];
    return `${namesOf(lost)} ${lost.every(peer => this.#crashed.has(peer)) ? 'crashed' : 'left'}.`;
  }

  /** Returns the state of the repair as a sentence, and forgets the lost peers when it is complete. */
  async #checkRepair(running: readonly PeerId[], members: readonly RingMember[]): Promise<string> {
    const its = this.#lost.size === 1 ? 'its' : 'their';
    if (members.some(isRecovering)) return `The ring is recovering ${its} replicas from disk…`;
    if (this.#ring.missing) return `Some data waits for ${its} return.`;
    const replicas = await this.#ring.replicas(this.#key);
    const owners = replicas.map(({ owner, state }) => (state === 'active' ? owner?.peer : null));
    // A lost peer may have had replicas of other keys only.
    const cellCount = members.reduce((sum, { cells = Infinity }) => sum + cells, 0);
    const lacksCells = cellCount < SLOT_COUNT * replicas.length;
    if (lacksCells || !owners.every(peer => peer && running.includes(peer))) {
      return `The ring is replacing ${its} replicas…`;
    }
    this.#lost.clear();
    if (replicas.every(({ version }) => version === 0)) return 'The ring is repaired.';
    const peers = counted(new Set(owners).size, 'peer');
    return `Repaired: “${this.#key}” has all ${replicas.length} replicas, on ${peers}.`;
  }

  async #report(text: string): Promise<void> {
    await this.#reading;
    if (text !== this.#lastText) this.#say(text);
    this.#lastText = text;
  }
}

/** Whether this is the peer of a closed tab that still has replicas to hand over. */
function isRecovering({ isAdopted, cells }: RingMember): boolean {
  return isAdopted === true && cells !== 0;
}

export function namesOf(peers: readonly PeerId[]): string {
  return peers.length > NAME_COUNT_MAX ? `${peers.length} peers` : LIST.format(peers.map(peerName));
}
