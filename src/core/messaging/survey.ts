import { inOpenClosed } from '../kernel/identifier.ts';
import type { Outbox, PeerId } from '../kernel/machine.ts';
import { RELEASE } from '../kernel/release.ts';
import type { LinkTable } from '../ring/link-table.ts';
import type { RingState } from '../ring/ring-state.ts';
import { SURVEY_MEMBERS_MAX, type SurveyMember, type SurveyVisit } from './messaging-message.ts';

type OnMembers = (members: readonly SurveyMember[] | null) => void;
type Holdings = Pick<SurveyMember, 'items' | 'cells' | 'hasStandby' | 'isAdopted'>;
type Open = {
  readonly deadlineMs: number;
  readonly onMembers: OnMembers;
  /** When to send the next message. */
  dueMs: number;
  /** The pause after that one. */
  pauseMs: number;
};
type Out = Outbox<SurveyVisit, never>;

/**
 * A round trip around the ring takes one delay per peer; a message that is not back by then was mostly lost
 * with a link.
 */
const AGAIN_MS = 1_000;

/**
 * Lists the peers of the ring: one message goes from successor to successor and gathers what each peer reports
 * of itself. For views of the whole ring; nothing else depends on it. Peers in a branch are not the successor
 * of any peer on the core ring, and are not met. If the ring has a gap at that moment the message is lost:
 * another one is sent, after a pause that doubles each time.
 */
export class Survey {
  readonly #ring: RingState;
  readonly #links: LinkTable;
  readonly #holdings: () => Holdings;
  readonly #version: string | null;
  readonly #open = new Map<number, Open>();
  #nextSurvey = 1;

  constructor(
    ring: RingState,
    links: LinkTable,
    { version, holdings }: { readonly version: string | null; holdings(): Holdings },
  ) {
    this.#ring = ring;
    this.#links = links;
    this.#holdings = holdings;
    this.#version = version;
  }

  /** Passes on null when this peer is on no ring, or the deadline has passed. */
  start(timeoutMs: number, onMembers: OnMembers, out: Out): void {
    const ring = this.#ring;
    if (ring.standing !== 'member') return onMembers(null);
    if (ring.isAlone) return onMembers([this.#describe()]);
    const survey = this.#nextSurvey++;
    const dueMs = out.now + AGAIN_MS;
    const deadlineMs = out.now + timeoutMs;
    this.#open.set(survey, { deadlineMs, onMembers, dueMs, pauseMs: 2 * AGAIN_MS });
    this.#setTimer(out);
    this.#ask(survey, out);
  }

  #ask(survey: number, out: Out): void {
    const { self: origin } = this.#ring;
    this.#pass({ type: 'survey.visit', origin, survey, members: [this.#describe()] }, out);
  }

  onMessage(_from: PeerId, visit: SurveyVisit, out: Out): void {
    const ring = this.#ring;
    if (visit.origin.peer === ring.self.peer) {
      if (visit.origin.incarnation !== ring.self.incarnation) return out.count('survey.formerRun');
      this.#open.get(visit.survey)?.onMembers(visit.members);
      return void this.#open.delete(visit.survey);
    }
    if (ring.standing !== 'member' || visit.members.length >= SURVEY_MEMBERS_MAX) {
      return out.count('survey.dropped');
    }
    this.#pass({ ...visit, members: [...visit.members, this.#describe()] }, out);
  }

  onTimer(out: Out): void {
    for (const [survey, open] of [...this.#open]) {
      if (open.deadlineMs <= out.now) {
        this.#open.delete(survey);
        open.onMembers(null);
      } else if (open.dueMs <= out.now) {
        open.dueMs = out.now + open.pauseMs;
        open.pauseMs *= 2;
        if (this.#ring.standing === 'member') this.#ask(survey, out);
      }
    }
    this.#setTimer(out);
  }

  #setTimer(out: Out): void {
    let nextMs = Infinity;
    for (const { deadlineMs, dueMs } of this.#open.values()) {
      nextMs = Math.min(nextMs, deadlineMs, dueMs);
    }
    if (nextMs < Infinity) out.setTimer('survey.expire', Math.max(0, nextMs - out.now));
  }

  #pass(visit: SurveyVisit, out: Out): void {
    const { self, succ } = this.#ring;
    const isRound =
      succ.peer !== visit.origin.peer &&
      inOpenClosed(visit.origin.position, self.position, succ.position) &&
      self.peer !== visit.origin.peer;
    // The origin is between us and our successor: we do not know of it yet, but may have a link.
    const next = isRound ? visit.origin.peer : succ.peer;
    if (this.#links.isOpen(next)) out.send(next, visit);
    else out.count('survey.dropped');
  }

  #describe(): SurveyMember {
    const { self, pred, succ } = this.#ring;
    const version = this.#version;
    const said = { ref: self, pred, succ, ...this.#holdings(), release: RELEASE };
    return { ...said, ...(version && { version }) };
  }
}
