import { idOf, inOpenClosed, type Id } from '../kernel/identifier.ts';
import { remember, type Outbox, type PeerId, type PeerRef } from '../kernel/machine.ts';
import { REFS_MAX } from '../kernel/schema.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { Delivery, ModuleRouter } from '../routing/router.ts';
import type { DirectoryRecords, DirectoryRequest, DirectoryRouted } from './messaging-message.ts';
import { symmetricPoints } from './symmetric-points.ts';

export type DirectoryConfig = {
  /** How often a peer publishes its position. */
  readonly publishMs: number;
  /** Lifetime of a record: a peer that has not refreshed it for three rounds is gone. */
  readonly recordMs: number;
  readonly requestMs: number;
  /** Request timeout of a repeated lookup: other points are asked, too, and again soon. */
  readonly retryMs: number;
  /** How long found records are cached. */
  readonly cacheMs: number;
  readonly recordCountMax: number;
};

const DIRECTORY_CONFIG: DirectoryConfig = {
  publishMs: 30_000,
  recordMs: 100_000,
  requestMs: 4_000,
  retryMs: 1_500,
  cacheMs: 10_000,
  recordCountMax: 10_000,
};

type DirectoryRouter = ModuleRouter<DirectoryRequest, DirectoryRouted>;

/** `isCertain`: at least one point has answered; if `ref` is null, that it has no record. */
type OnFound = (ref: PeerRef | null, isCertain: boolean) => void;
type Record = { readonly ref: PeerRef; readonly untilMs: number };
type Out = Outbox<DirectoryRecords, never>;
type Clock = Pick<Out, 'now'>;

/**
 * Maps the id of a peer to its position: soft state at the peers responsible for the identifier of the id and
 * its symmetric points. Records move along when a range is handed over; records lost with a peer come back with
 * the next round.
 */
export class PeerDirectory {
  readonly #ring: RingState;
  readonly #router: DirectoryRouter;
  readonly #config: DirectoryConfig;
  readonly #records = new Map<PeerId, Record>();
  readonly #cache = new Map<PeerId, Record>();
  /** Callbacks that wait for a peer's position: one lookup serves all of them. */
  readonly #locating = new Map<PeerId, OnFound[]>();

  constructor(
    ring: RingState,
    router: DirectoryRouter,
    config: DirectoryConfig = DIRECTORY_CONFIG,
  ) {
    this.#ring = ring;
    this.#router = router;
    this.#config = config;
  }

  get recordCount(): number {
    return this.#records.size;
  }

  /** Publishes the position of this peer, now and periodically. */
  publish(out: Out): void {
    const { publishMs, requestMs } = this.#config;
    out.setTimer('directory.publish', publishMs * (0.75 + out.random() / 2), 'periodic');
    this.#expire(out);
    const { self, terms } = this.#ring;
    if (!terms || this.#ring.standing !== 'member') return;
    for (const point of symmetricPoints(idOf(self.peer), terms.degree)) {
      const publish: DirectoryRequest = { type: 'directory.publish', ref: self };
      this.#router.request(point, publish, { timeoutMs: requestMs }, () => {
        // Unanswered: the next round tries again.
      });
    }
  }

  /** The newest record that any of the points has; null when none has one. */
  resolve(peer: PeerId, onFound: OnFound, out: Clock): void {
    const known = this.#knownPlace(peer, out);
    if (known) onFound(known, true);
    else this.#ask(peer, { isFirstEnough: false }, onFound, out);
  }

  /** The first record that comes back, which may be of a former place or run: fast, for trying. */
  locate(peer: PeerId, onFound: OnFound, out: Clock): void {
    const known = this.#knownPlace(peer, out);
    if (known) return onFound(known, true);
    const waiting = this.#locating.get(peer);
    if (waiting) return void waiting.push(onFound);
    const all = [onFound];
    this.#locating.set(peer, all);
    const onAnswer: OnFound = (ref, isCertain) => {
      this.#locating.delete(peer);
      for (const tell of all) tell(ref, isCertain);
    };
    this.#ask(peer, { isFirstEnough: true }, onAnswer, out);
  }

  /** As `resolve`, but ignores the cache. */
  resolveAnew(peer: PeerId, onFound: OnFound, out: Clock): void {
    this.#cache.delete(peer);
    const timeoutMs = this.#config.retryMs;
    if (this.#ring.self.peer === peer) onFound(this.#ring.self, true);
    else this.#ask(peer, { isFirstEnough: false, timeoutMs }, onFound, out);
  }

  #knownPlace(peer: PeerId, out: Clock): PeerRef | null {
    const { self } = this.#ring;
    if (peer === self.peer) return self;
    const cached = this.#cache.get(peer);
    return cached && cached.untilMs > out.now ? cached.ref : null;
  }

  #ask(
    peer: PeerId,
    options: { isFirstEnough: boolean; timeoutMs?: number },
    onFound: OnFound,
    out: Clock,
  ): void {
    const all = symmetricPoints(idOf(peer), this.#ring.terms?.degree ?? 1);
    let openCount = all.length;
    let newest: PeerRef | null = null;
    let isTold = false;
    let isCertain = false;
    const onAnswer = (answer: DirectoryRouted | null): void => {
      openCount -= 1;
      isCertain ||= answer !== null;
      const ref = answer?.type === 'directory.resolveOk' ? answer.ref : null;
      if (ref?.peer === peer && (!newest || newest.incarnation < ref.incarnation)) {
        newest = ref;
        this.#remember(this.#cache, ref, this.#config.cacheMs, out);
      }
      if (isTold || (openCount > 0 && !(newest && options.isFirstEnough))) return;
      isTold = true;
      onFound(newest, isCertain);
    };
    const question: DirectoryRequest = { type: 'directory.resolve', peer };
    const { timeoutMs = this.#config.requestMs } = options;
    for (const point of all) this.#router.request(point, question, { timeoutMs }, onAnswer);
  }

  onDelivery({ payload, trail, request }: Delivery<DirectoryRouted>, out: Out): void {
    if (payload.type === 'directory.publish') {
      this.#record(payload.ref, out);
      this.#router.answer({ trail, request, payload: { type: 'directory.publishOk' } });
    } else if (payload.type === 'directory.resolve') {
      const record = this.#records.get(payload.peer);
      const ref = record && record.untilMs > out.now ? record.ref : null;
      this.#router.answer({ trail, request, payload: { type: 'directory.resolveOk', ref } });
    } else {
      out.count('directory.strangeDelivery'); // An answer without a request.
    }
  }

  /**
   * The range between `from`, the former predecessor, and `pred` now belongs to `pred`: sends it the records of
   * that range.
   */
  onRangeLost(pred: PeerRef, from: PeerRef, out: Out): void {
    const { terms } = this.#ring;
    if (!terms) return;
    const moved: PeerRef[] = [];
    for (const { ref } of this.#records.values()) {
      const isLost = (id: Id) => inOpenClosed(id, from.position, pred.position);
      if (symmetricPoints(idOf(ref.peer), terms.degree).some(isLost)) moved.push(ref);
    }
    for (let i = 0; i < moved.length; i += REFS_MAX) {
      const refs = moved.slice(i, i + REFS_MAX);
      out.send(pred.peer, { type: 'directory.records', refs });
    }
  }

  onRecords({ refs }: DirectoryRecords, out: Out): void {
    for (const ref of refs) this.#record(ref, out);
  }

  #record(ref: PeerRef, out: Out): void {
    const known = this.#records.get(ref.peer);
    if (known && known.ref.incarnation > ref.incarnation) return; // The record is of a former run.
    this.#remember(this.#records, ref, this.#config.recordMs, out);
  }

  #remember(records: Map<PeerId, Record>, ref: PeerRef, forMs: number, out: Clock): void {
    // A record that is evicted comes back when its peer publishes again.
    const record = { ref, untilMs: out.now + forMs };
    remember(records, ref.peer, record, this.#config.recordCountMax);
  }

  #expire(out: Out): void {
    for (const records of [this.#records, this.#cache]) {
      for (const [peer, { untilMs }] of records) if (untilMs <= out.now) records.delete(peer);
    }
  }
}
