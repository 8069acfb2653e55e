import { Alarm } from '../kernel/alarm.ts';
import type { Id } from '../kernel/identifier.ts';
import type { PeerId } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { Delivery } from '../routing/router.ts';
import { groupPoints } from './group-keeper.ts';
import type { GroupDeliver, GroupPublish } from './group-message.ts';
import type { MessagingOut, MessagingRouter, OnResult } from './messaging-contract.ts';
import { Repeats, type RepeatsConfig } from './repeats.ts';

export type GroupsConfig = {
  /** How often a member refreshes its membership. */
  readonly refreshMs: number;
  /** Timeout of a join request to one keeper of a group. */
  readonly joinMs: number;
  /** The share of the remaining time that one keeper gets for a publication. */
  readonly keeperShare: number;
  /** Maximum number of groups that a peer is a member of. */
  readonly ownCountMax: number;
};

export const GROUPS_CONFIG: GroupsConfig = {
  refreshMs: 20_000,
  joinMs: 4_000,
  keeperShare: 0.5,
  ownCountMax: 256,
};

/** How soon this peer refreshes its memberships when the keepers may have forgotten it. */
const HURRY_MS = 1_000;

/**
 * This peer as a member of groups, and as a publisher. The keepers of all points of a group know its members; a
 * publication goes to one keeper, and to the next if it is not answered. Members drop repeated publications.
 * Order: if a peer awaits each publication before the next, they arrive in this order; nothing else is
 * promised.
 */
export class Groups {
  readonly #ring: RingState;
  readonly #router: MessagingRouter;
  readonly #config: GroupsConfig;
  readonly #own = new Set<string>();
  readonly #repeats: Repeats;
  #nextNumber = 1;
  readonly #refresh = new Alarm('groups.refresh');

  constructor(
    ring: RingState,
    router: MessagingRouter,
    config: GroupsConfig,
    repeats: RepeatsConfig,
  ) {
    this.#ring = ring;
    this.#router = router;
    this.#config = config;
    this.#repeats = new Repeats(repeats);
  }

  /** Resolves when all keepers have answered, and at least one of them has recorded the member. */
  join(group: string, timeoutMs: number, onResult: OnResult, out: MessagingOut): void {
    if (this.#own.size >= this.#config.ownCountMax && !this.#own.has(group)) {
      return onResult({
        type: 'mailFailed',
        reason: 'busy',
        text: `a peer can be in at most ${this.#config.ownCountMax} groups`,
      });
    }
    this.#own.add(group);
    this.#refresh.setIn(this.#nextRoundMs(out), out);
    this.#say(group, timeoutMs, onResult);
  }

  leave(group: string, timeoutMs: number, onResult: OnResult): void {
    this.#own.delete(group);
    const { incarnation } = this.#ring.self;
    const number = this.#nextNumber++;
    const points = this.#points(group);
    let openCount = points.length;
    for (const point of points) {
      const leave = { type: 'group.leave', group, number, incarnation } as const;
      this.#router.request(point, leave, { timeoutMs }, () => {
        openCount -= 1;
        // A keeper that has not heard of it is told when it next delivers a publication, or its record expires.
        if (openCount === 0) onResult({ type: 'delivered' });
      });
    }
  }

  /**
   * Lists the members that any keeper knows. More than half of the keepers must answer: a new one knows none. If all are
   * new, one of them recalls the members.
   */
  members(group: string, timeoutMs: number, onResult: OnResult): void {
    const points = this.#points(group);
    const members = new Set<PeerId>();
    const question = { type: 'group.members', group, wantsCheck: true } as const;
    const options = { timeoutMs: Math.min(timeoutMs, this.#config.joinMs) };
    const finish = (): void => onResult({ type: 'listed', members: [...members].sort() });
    const recallAt = (point: Id): void => {
      this.#router.request(point, { ...question, wantsRecall: true }, options, answer => {
        if (answer?.type !== 'group.membersOk') return this.#giveUp(group, false, onResult);
        for (const { peer } of answer.refs) members.add(peer);
        finish();
      });
    };

    let openCount = points.length;
    let answerCount = 0;
    let isAnySure = false;
    let answeredAt: Id | null = null;
    for (const point of points) {
      this.#router.request(point, question, options, answer => {
        if (answer?.type === 'group.membersOk') {
          answerCount += 1;
          answeredAt ??= point;
          if (!answer.isUnsure) isAnySure = true;
          for (const { peer } of answer.refs) members.add(peer);
        }
        openCount -= 1;
        if (openCount > 0) return;
        if (answeredAt === null || 2 * answerCount <= points.length) {
          return this.#giveUp(group, false, onResult);
        }
        if (isAnySure) finish();
        else recallAt(answeredAt);
      });
    }
  }

  publish(
    publication: { readonly group: string; readonly payload: Uint8Array; readonly number: number },
    timeoutMs: number,
    onResult: OnResult,
    out: MessagingOut,
  ): void {
    const points = this.#points(publication.group);
    const first = Math.floor(out.random() * points.length);
    const deadlineMs = out.now + timeoutMs;
    const ask = (tryCount: number): void => {
      const leftMs = deadlineMs - out.now;
      const point = points[(first + tryCount) % points.length];
      const isLast = tryCount >= points.length - 1;
      if (leftMs <= 0 || point === undefined || tryCount >= points.length) {
        return onResult({ type: 'mailFailed', reason: 'silent', text: '' });
      }
      const keeperMs = isLast ? leftMs : leftMs * this.#config.keeperShare;
      const publish: GroupPublish = {
        type: 'group.publish',
        group: publication.group,
        incarnation: this.#ring.self.incarnation,
        number: publication.number,
        withinMs: keeperMs * 0.9, // The report takes a moment, too.
        payload: publication.payload,
      };
      this.#router.request(point, publish, { timeoutMs: keeperMs }, answer => {
        if (answer?.type !== 'group.published') return ask(tryCount + 1);
        const { delivered, undelivered } = answer;
        onResult({ type: 'published', delivered, undelivered });
      });
    };
    ask(0);
  }

  onDelivery(delivery: Delivery<GroupDeliver>, out: MessagingOut): void {
    const { payload, trail, request } = delivery;
    const { group, publisher, incarnation, number } = payload;
    const isMember = this.#own.has(group);
    const isCheck = payload.payload.length === 0;
    const standing = isMember && !isCheck && this.#repeats.note(publisher, incarnation, number);
    if (standing === 'new') {
      out.emit({ type: 'message.group', group, from: publisher, payload: payload.payload });
    } else if (standing) out.count(`group.${standing}`);
    const isStale = standing === 'stale';
    const run = !isMember && { incarnation: this.#ring.self.incarnation };
    const extras = { ...(isStale && { isStale }), ...run };
    const answer = { type: 'group.deliverOk', isMember, ...extras } as const;
    this.#router.answer({ trail, request, payload: answer });
  }

  /** Tells all keepers that this peer is still a member. */
  refresh(out: MessagingOut): void {
    this.#refresh.reset();
    if (this.#own.size === 0) return;
    this.#refresh.setIn(this.#nextRoundMs(out), out, 'periodic');
    for (const group of this.#own) {
      this.#say(group, this.#config.joinMs, () => {
        // Unanswered: the next round tries again.
      });
    }
  }

  /** Renews this peer's memberships at some of their points, and calls back when those have answered or timed out. */
  renew(isWanted: (point: Id) => boolean, timeoutMs: number, onDone: () => void): void {
    const wanted = [...this.#own].flatMap(group => {
      const point = this.#points(group).find(isWanted);
      return point === undefined ? [] : { group, point };
    });

    let openCount = wanted.length;
    if (openCount === 0) return onDone();

    for (const { group, point } of wanted) {
      this.#router.request(point, this.#joinOf(group), { timeoutMs }, () => {
        openCount -= 1;
        if (openCount === 0) onDone();
      });
    }
  }

  /** Called when a silent peer is back: keepers may have removed this peer meanwhile. */
  hurry(out: MessagingOut): void {
    if (this.#own.size > 0) this.#refresh.setIn(HURRY_MS, out);
  }

  /** Random, so that peers that joined together do not all refresh at once. */
  #nextRoundMs(out: MessagingOut): number {
    return this.#config.refreshMs * (0.75 + out.random() / 2);
  }

  #say(group: string, timeoutMs: number, onResult: OnResult): void {
    const points = this.#points(group);
    const patienceMs = Math.min(timeoutMs, this.#config.joinMs);
    let openCount = points.length;
    let keptCount = 0;
    let fullCount = 0;
    const onAnswer = (isFull: boolean | null): void => {
      openCount -= 1;
      if (isFull === false) keptCount += 1;
      if (isFull === true) fullCount += 1;
      if (openCount > 0) return;
      if (keptCount > 0) return onResult({ type: 'delivered' });
      this.#giveUp(group, fullCount > 0, onResult);
    };
    const join = this.#joinOf(group);
    for (const point of points) {
      this.#router.request(point, join, { timeoutMs: patienceMs }, answer =>
        onAnswer(answer?.type === 'group.joinOk' ? answer.isFull : null),
      );
    }
  }

  #joinOf(group: string) {
    return { type: 'group.join', group, number: this.#nextNumber++, ref: this.#ring.self } as const;
  }

  #giveUp(group: string, isFull: boolean, onResult: OnResult): void {
    const text = isFull ? `group ${JSON.stringify(group)} is full` : '';
    onResult({ type: 'mailFailed', reason: isFull ? 'busy' : 'silent', text });
  }

  #points(group: string) {
    return groupPoints(group, this.#ring.terms?.degree ?? 1);
  }
}
