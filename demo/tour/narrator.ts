import {
  TabringError,
  type CommitTrace,
  type PeerId,
  type RingMember,
  type Tabring,
} from 'tabring';
import { peerName } from 'tabring/elements';
import { counted } from '../frame/words.ts';

const POLL_MS = 500;
/** How long the result of a button stays before an event may replace it. */
const READING_MS = 2_500;
/** Larger groups of peers are counted, and not named. */
const NAME_COUNT_MAX = 3;
const LIST = new Intl.ListFormat('en-GB');

export interface NarratorOptions {
  say(text: string): void;
  /** Called as soon as a peer is found to have gone, unless the page has crashed it. */
  onDeparture(): void;
}

/** Reports arrivals, departures and repairs, as surveys of the ring find them. A calm ring costs no messages. */
export class Narrator {
  readonly #ring: Tabring;
  readonly #options: NarratorOptions;
  readonly #crashed = new Set<PeerId>();
  /** Peers that have ended since the last complete repair. */
  readonly #lost = new Set<PeerId>();
  /** The peers of the last survey, without adopted ones. */
  #running: readonly PeerId[] | undefined;
  #ownId: PeerId;
  #surveyedPeers = '';
  #lastText = '';
  #reading: Promise<void> | undefined;

  constructor(ring: Tabring, options: NarratorOptions) {
    this.#ring = ring;
    this.#ownId = ring.id;
    this.#options = options;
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
    this.#options.say(text);
    this.#reading = new Promise(resolve => setTimeout(resolve, READING_MS));
  }

  /** A survey cannot tell a crash from a closed tab. */
  noteCrash(peer: PeerId): void {
    this.#crashed.add(peer);
    this.#options.say(`${peerName(peer)} crashed.`);
  }

  /** A page that returns from the back/forward cache may be a new peer. The former one is then no news to it. */
  #followOwnId(): void {
    if (this.#ring.id === this.#ownId) return;

    this.#ownId = this.#ring.id;
    this.#running = undefined;
    this.#lost.clear();
    this.#options.say(`This tab is back, as the new peer ${peerName(this.#ownId)}.`);
  }

  async #poll(): Promise<void> {
    this.#followOwnId();

    const { pred, successors, members: known } = this.#ring.snapshot();
    const peers = JSON.stringify([pred, successors, known.map(({ ref }) => ref)]);
    if (peers === this.#surveyedPeers && this.#lost.size === 0) return;
    const before = this.#running;
    const members = await this.#ring.survey();
    if (before !== this.#running) return; // The survey may lack the peers that were added meanwhile.
    if (this.#ring.id !== this.#ownId) return; // The survey has waited for a restart.
    const skipped = this.#skippedBy(members);
    this.#surveyedPeers = skipped.length > 0 ? '' : peers;

    const running = members.filter(({ isAdopted }) => !isAdopted).map(({ ref }) => ref.peer);
    running.push(...skipped);
    const arrived = running.filter(peer => before && !before.includes(peer));
    this.#running = running;
    const recovering = members.filter(isRecovering).map(({ ref }) => ref.peer);
    const departed = [...(before ?? []), ...recovering].filter(
      peer => !running.includes(peer) && !this.#lost.has(peer),
    );
    if (departed.some(peer => !this.#crashed.has(peer))) this.#options.onDeparture();
    for (const peer of departed) this.#lost.add(peer);
    for (const peer of running) this.#lost.delete(peer);
    for (const peer of arrived) this.#crashed.delete(peer);

    if (arrived.length > 0) {
      await this.#report(
        `${namesOf(arrived)} joined. The ring has ${counted(running.length, 'peer')}.`,
      );
    } else if (this.#lost.size > 0) {
      const loss = this.#describeLoss();
      await this.#report(`${loss} ${this.#checkRepair(members)}`);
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
  #checkRepair(members: readonly RingMember[]): string {
    const its = this.#lost.size === 1 ? 'its' : 'their';
    if (members.some(isRecovering)) return `The ring is recovering ${its} replicas from disk…`;
    if (this.#ring.missing) return `Some data waits for ${its} return.`;
    if (!hasAllCells(this.#ring, members)) return `The ring is replacing ${its} replicas…`;

    this.#lost.clear();
    const { degree } = this.#ring.snapshot().replicas;
    const owners = counted(members.filter(({ cells }) => cells !== 0).length, 'peer');
    return `Repaired: all data has its ${degree} replicas again, on ${owners}.`;
  }

  async #report(text: string): Promise<void> {
    await this.#reading;
    if (text !== this.#lastText) this.#options.say(text);
    this.#lastText = text;
  }
}

/** Whether these peers have every replica of every slot. A peer of an early release does not tell, and is believed. */
export function hasAllCells(ring: Tabring, members: readonly RingMember[]): boolean {
  const { degree, slotCount = Infinity } = ring.snapshot().replicas;
  const cellCount = members.reduce((sum, { cells = Infinity }) => sum + cells, 0);
  return cellCount >= slotCount * degree;
}

/** Says where a write was stored, and why if that is a single peer. */
export function describeCommit(ring: Tabring, { items }: CommitTrace): string {
  const { hosted, successors, replicas } = ring.snapshot();
  const owners = new Set(items.flatMap(({ isRead, participants }) => (isRead ? [] : participants)));
  const adopted = hosted.filter(({ id }) => owners.has(id));
  const note = adopted.length > 0 ? `, ${adopted.length} of them recovered from disk` : '';
  if (owners.size > 1) return `committed on ${owners.size} peers${note}.`;

  const hasOthers = successors.some(({ peer }) => peer !== ring.id);
  const cause = hasOthers
    ? 'They move to the new peers within seconds.'
    : 'Add peers, and they will share them.';
  return `committed on 1 peer, which still has all ${replicas.degree} replicas. ${cause}`;
}

/** Whether this is the peer of a closed tab that still has replicas to hand over. */
function isRecovering({ isAdopted, cells }: RingMember): boolean {
  return isAdopted === true && cells !== 0;
}

export function namesOf(peers: readonly PeerId[]): string {
  return peers.length > NAME_COUNT_MAX ? `${peers.length} peers` : LIST.format(peers.map(peerName));
}
