import type { LitElement } from 'lit';
import type { RingSnapshot } from '../../api/monitoring/snapshot.ts';
import type { Tabring } from '../../api/tabring.ts';
import { PollController } from '../shared/poll-controller.ts';

/** Interval of surveys of a small ring: short enough to see tabs join and leave. */
const PERIOD_MS_MIN = 2_000;
/** A survey is one message per peer: in a large ring the same traffic is spread over more time. */
const PERIOD_MS_PER_PEER = 100;
/** Each survey that finds nothing new lengthens the next interval by one period, up to so many. */
const PERIOD_COUNT_MAX = 4;
/** Minimum pause between surveys while the ring changes. */
const PAUSE_MS_MIN = 300;
const PAUSE_MS_PER_PEER = 10;

/**
 * Surveys the ring: at once when this peer's neighbours have changed, and every few seconds for changes elsewhere. A
 * survey that hangs ends with the timeout of the call.
 */
export class SurveyController {
  readonly #poll: PollController;
  #ring: Tabring | undefined;
  #neighbours = '';
  #peerCount = 1;
  #periodCount = 1;
  #found = '';

  constructor(host: LitElement, onDone: () => void) {
    this.#poll = new PollController(host, {
      work: async signal => {
        await this.#survey(signal);
        onDone();
      },
      delayMs: () => this.#periodCount * (PERIOD_MS_MIN + PERIOD_MS_PER_PEER * this.#peerCount),
      delayMsMin: () => PAUSE_MS_MIN + PAUSE_MS_PER_PEER * this.#peerCount,
    });
  }

  set ring(ring: Tabring | undefined) {
    this.#ring = ring;
    this.#neighbours = '';
    this.#found = '';
    this.#poll.restart();
  }

  /** Starts a new survey if this peer's neighbourhood has changed; ignores its counters. */
  notice(snapshot: RingSnapshot): void {
    const { status, self, pred, succ, successors, branches, members } = snapshot;
    const refs = [self, pred, succ, ...successors, ...branches];
    const neighbours = [status, ...refs.map(ref => ref && [ref.peer, ref.incarnation])].join();
    this.#peerCount = Math.max(1, members.length);
    if (neighbours === this.#neighbours) return;
    this.#neighbours = neighbours;
    this.#poll.poke();
  }

  async #survey(signal: AbortSignal): Promise<void> {
    const ring = this.#ring;
    if (ring === undefined || !['joined', 'alone'].includes(ring.status)) return;
    // A changing ring may lose the survey; the next round repeats it.
    const found = await ring.survey({ signal }).then(JSON.stringify, () => '');
    const isSame = found !== '' && found === this.#found;
    this.#periodCount = isSame ? Math.min(this.#periodCount + 1, PERIOD_COUNT_MAX) : 1;
    this.#found = found;
  }
}
