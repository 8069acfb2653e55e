import { patienceMs } from '../../../kit/claims/index.ts';
import { backoffMs, sleep } from '../../../kit/waiting.ts';
import type { PeerId } from '../../../index.ts';
import type { ClassInfo } from '../classes.ts';
import { fromErrorData, hasCode, ObjectsError } from '../errors.ts';
import { takesWithCall } from '../host/claim.ts';
import type { Answer, BatchRequest, ClaimRequest, WakeRequest } from '../messages.ts';
import { keyOf } from '../refs.ts';
import { locationOf, type Location } from '../rows.ts';
import { findHead, rowsOf } from '../store/directory.ts';
import { checkWritable, isPassing, reportUnexpected, type Tab } from '../tab.ts';
import type { Trading } from '../trading.ts';
import type { Ref } from '../types.ts';
import type { Peers } from './peers.ts';

/** A request that takes longer makes the caller look at the head. */
const FIRST_LOOK_MS = 500;
const READ_TIMEOUT_MS = 5_000;
const CLAIM_TIMEOUT_MS = 10_000;
const CANDIDATES_MAX = 3;

/** What routes share. */
export interface Network {
  readonly tab: Tab;
  readonly peers: Peers;
  readonly trading: Trading;
}

export interface Wish {
  /** A tombstone must be replaced by a new birth. */
  readonly needsBirth?: boolean;
  /** The request has calls, which take a mobile object along. */
  readonly hasCalls?: boolean;
  /** Do not prefer this tab for a new object. */
  readonly isBalanced?: boolean;
}

/** Finds the host of one object, and replaces it when it fails. */
export class Route {
  readonly ref: Ref;
  /** Undefined if it must be read; null if the object has no head. */
  location: Location | null | undefined;
  readonly #tab: Tab;
  readonly #network: Network;
  /** The host of this epoch has failed. If `isCertain`, it has said so itself. */
  #lost: { readonly epoch: number; readonly isCertain: boolean } | null = null;
  /** This tab's class cannot migrate the object of this epoch. */
  #failedUpgrade: { readonly info: ClassInfo; readonly attempt: string } | null = null;

  constructor(network: Network, ref: Ref) {
    this.#tab = network.tab;
    this.#network = network;
    this.ref = ref;
  }

  async read(): Promise<Location | null> {
    const rows = rowsOf(this.#tab, this.ref, { timeoutMs: READ_TIMEOUT_MS });
    return this.learn(locationOf(await findHead(this.#tab, this.ref, rows)));
  }

  /** Takes note of a location, unless a later one is known. */
  learn(location: Location | null): Location | null {
    const known = this.location;
    if (known?.origin !== location?.origin) this.#lost = null;
    const isOlder =
      known && known.origin === location?.origin && known.revision > location.revision;
    this.location = isOlder ? known : location;
    return this.location;
  }

  /** The tab to send a request to. Creates the head, takes over or upgrades if necessary. */
  async reach(wish: Wish): Promise<{ readonly peer: PeerId; readonly location: Location }> {
    const tab = this.#tab;
    checkWritable(tab);
    let location = this.location === undefined ? await this.read() : this.location;
    if (!location || (wish.needsBirth && location.status === 'deleted')) {
      location = await this.#findHost(location, 'create', wish);
    } else if (wish.hasCalls && takesWithCall(tab, this.ref, location)) {
      return { peer: tab.ring.id, location };
    } else if (this.#isLost(location)) {
      location = await this.#findHost(location, 'failover', wish);
    } else {
      location = await this.#upgrade(location);
    }
    if (location.holder === null) throw unreachable(this.ref);
    return { peer: location.holder, location };
  }

  /** Sends a request, and gives it up when the host fails or commits nothing in time. */
  async send(
    peer: PeerId,
    request: BatchRequest | WakeRequest,
    controller: AbortController,
  ): Promise<Answer> {
    const { ring, environment } = this.#tab;
    const sentTo = this.location;
    const stops = [this.#network.peers.watch(peer, () => controller.abort())];
    if (sentTo && peer !== ring.id) {
      stops.push(environment.after(FIRST_LOOK_MS, () => void this.#supervise(sentTo, controller)));
    }
    const answer = await this.#tab.send(peer, request, controller.signal);
    for (const stop of stops) stop();
    controller.abort(ENDED);
    if (answer.location !== undefined) this.learn(answer.location);
    if (answer.kind !== 'refused') return answer;
    const isCertain = answer.reason === 'vacant';
    const epoch = (isCertain ? answer.location?.epoch : undefined) ?? sentTo?.epoch;
    if (epoch !== undefined && (isCertain || (answer.reason === 'failing' && peer !== ring.id))) {
      this.#lost = { epoch, isCertain };
    }
    return answer;
  }

  /** One try to wake the object. */
  async wake(upTo: readonly string[]): Promise<Answer> {
    const { peer, location } = await this.reach({});
    const answer = await this.send(
      peer,
      { kind: 'wake', ...this.ref, upTo },
      new AbortController(),
    );
    if (answer.kind === 'refused' && answer.reason === 'newer' && !location.isPinned) {
      const [best] = await this.#network.trading.candidates(this.ref.type);
      if (best && best.version > location.hostVersion) {
        await this.claim(best.peer, location, 'upgrade');
      }
    }
    return answer;
  }

  /** Asks one tab to take the object. Resolves to its location, which may name a faster rival. */
  async claim(
    peer: PeerId,
    seen: Location | null,
    reason: ClaimRequest['reason'],
  ): Promise<Location> {
    const controller = new AbortController();
    const abort = (): void => controller.abort();
    const stops = [
      this.#network.peers.watch(peer, abort),
      this.#tab.environment.after(CLAIM_TIMEOUT_MS, abort),
    ];
    const request = { kind: 'claim', ...this.ref, epoch: seen?.epoch ?? 0, reason } as const;
    const answer = await this.#tab.send(peer, request, controller.signal);
    for (const stop of stops) stop();
    if (answer.kind === 'failed') throw fromErrorData(answer.error);
    if (answer.kind === 'done' && answer.location) return this.learn(answer.location) as Location;
    if (answer.kind === 'done' || answer.reason !== 'vacant') throw unreachable(this.ref);
    throw new ObjectsError('no-host', `the tab ${peer} does not offer to host ${keyOf(this.ref)}`);
  }

  /** Asks one tab after another to take the object: first this one, then those with the best offers. */
  async #findHost(
    seen: Location | null,
    reason: ClaimRequest['reason'],
    wish: Wish,
  ): Promise<Location> {
    const { ring, classes } = this.#tab;
    const oldest = seen?.status === 'deleted' ? 0 : (seen?.oldestVersion ?? 0);
    const isFirst = !wish.isBalanced && classes.offered(this.ref.type, oldest) !== undefined;
    let failure: unknown = null;
    try {
      if (isFirst) return await this.claim(ring.id, seen, reason);
    } catch (error) {
      // If this tab cannot commit, it is the one that is cut off.
      if (!hasCode(error, 'migration-failed') && !hasCode(error, 'outdated')) throw error;
      failure = hasCode(error, 'migration-failed') ? error : null;
    }
    const peers = await this.#candidates(seen, oldest);
    for (const peer of peers.filter(one => !isFirst || one !== ring.id)) {
      try {
        return await this.claim(peer, seen, reason);
      } catch (error) {
        failure = hasCode(error, 'outdated') ? failure : error;
      }
    }
    // The host may only have been slow, and another caller may find a new one.
    if (!this.#lost?.isCertain) this.#lost = null;
    if (seen && (await this.read())?.epoch !== seen.epoch) throw unreachable(this.ref);
    const version = oldest > 1 ? ` in version ${oldest} or later` : '';
    throw (
      failure ??
      new ObjectsError('no-host', `no open tab offers to host ${this.ref.type}${version}`)
    );
  }

  /** The best offers of each version, so that one version's failing migration does not hide the others. */
  async #candidates(seen: Location | null, oldest: number): Promise<PeerId[]> {
    const offers = (await this.#network.trading.candidates(this.ref.type))
      .filter(({ version }) => version >= oldest)
      .sort((a, b) => Number(a.peer === seen?.holder) - Number(b.peer === seen?.holder));
    const isChosen = ({ version }: { version: number }, i: number): boolean =>
      i < CANDIDATES_MAX || offers.findIndex(offer => offer.version === version) === i;
    return offers.filter(isChosen).map(({ peer }) => peer);
  }

  /** Takes the object if this tab has a newer version than its host. If that fails, the host stays. */
  async #upgrade(location: Location): Promise<Location> {
    const { classes, ring } = this.#tab;
    const info = classes.offered(this.ref.type);
    if (!info || info.version <= location.hostVersion || location.isPinned) return location;
    const attempt = `${location.birth} ${location.epoch}`;
    if (this.#failedUpgrade?.info === info && this.#failedUpgrade.attempt === attempt) {
      return location;
    }
    try {
      return await this.claim(ring.id, location, 'upgrade');
    } catch (error) {
      if (isPassing(error)) throw error;
      this.#failedUpgrade = { info, attempt };
      if (!hasCode(error, 'pinned') && !hasCode(error, 'outdated')) {
        reportUnexpected(this.#tab, error);
      }
      return location;
    }
  }

  #isLost({ holder, epoch }: Location): boolean {
    return holder === null || this.#lost?.epoch === epoch || this.#network.peers.isLost(holder);
  }

  /** Ends the request when the object has another host, or has had no turn for the whole patience. */
  async #supervise(sentTo: Location, controller: AbortController): Promise<void> {
    const { environment } = this.#tab;
    const { signal } = controller;
    for (let turn: number | null = null; !signal.aborted;) {
      try {
        const location = await this.read();
        if (signal.aborted) return;
        if (location?.epoch !== sentTo.epoch) return controller.abort();
        if (location.turn === turn) {
          this.#lost = { epoch: location.epoch, isCertain: false };
          return controller.abort();
        }
        const waitMs = patienceMs(location) - (turn === null ? FIRST_LOOK_MS : 0);
        turn = location.turn;
        await sleep(environment, waitMs, signal);
      } catch (error) {
        reportUnexpected(this.#tab, error); // Without the head, this tab could not take over either.
        await sleep(environment, backoffMs(environment, Infinity), signal);
      }
    }
  }
}

/** A reason of its own, because the default one costs a stack trace for each request. */
const ENDED = 'the request has ended';

export function unreachable(ref: Ref): ObjectsError {
  return new ObjectsError('unreachable', `the host of ${keyOf(ref)} cannot be reached`);
}
