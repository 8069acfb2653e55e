import { idOf, inOpenClosed, inOpenOpen, type Id } from '../kernel/identifier.ts';
import type { PeerId, PeerRef } from '../kernel/machine.ts';
import { REFS_MAX } from '../kernel/schema.ts';
import type { LinkTable } from '../ring/link-table.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { Delivery } from '../routing/router.ts';
import type { Courier, Errand } from './courier.ts';
import {
  GROUP_MEMBERS_MAX,
  type GroupAnswer,
  type GroupDeliver,
  type GroupPublish,
  type GroupPublished,
  type GroupRecords,
  type GroupRequest,
} from './group-message.ts';
import type { MessagingOut, MessagingParts, MessagingRouter } from './messaging-contract.ts';
import { originOf } from './origin.ts';
import type { Recall } from './recall.ts';
import { symmetricPoints } from './symmetric-points.ts';

export type GroupKeeperConfig = {
  /** Lifetime of a membership: a peer that has not refreshed it for this long is gone. */
  readonly recordMs: number;
  /** A keeper that has kept a group for this long has heard of all its members. */
  readonly completeMs: number;
  /** How long to wait for other points that may know of more members. */
  readonly membersMs: number;
  readonly groupCountMax: number;
  readonly recordCountMax: number;
  /** Maximum number of members that one publication is sent to at a time. */
  readonly fanOut: number;
  /** Maximum number of publications under way. */
  readonly publishCountMax: number;
};

export const GROUP_KEEPER_CONFIG: GroupKeeperConfig = {
  recordMs: 65_000,
  completeMs: 30_000,
  membersMs: 1_200,
  groupCountMax: 1_024,
  recordCountMax: 10_000,
  fanOut: 64,
  publishCountMax: 256,
};

/** How long the report on a publication is kept, for repeated requests. */
const REPORT_MS = 30_000;

/** While the members of a group are being listed, each is checked this often; also the timeout of a check. */
const CHECK_MS = 5_000;

type Member = {
  readonly ref: PeerRef;
  /** That of the member's own message; 0 if another keeper reported the member. */
  readonly number: number;
  readonly untilMs: number;
  /**
   * Its run was not found on the ring, so it is not listed, and no publication waits for it. It may only be asleep, so each
   * names it as undelivered, until it renews its membership or that expires.
   */
  isLapsed: boolean;
};

type Kept = {
  readonly members: Map<PeerId, Member>;
  /** From this time on this keeper knows all members without asking others. */
  completeMs: number;
  /** When the members may be checked again. */
  checkMs: number;
  /** The start of a lost range whose members wait for a link to the predecessor. */
  unsentFrom: Id | null;
};

/** A publication on its way to the members. */
type Publishing = {
  readonly publish: GroupPublish;
  readonly publisher: PeerId;
  readonly deadlineMs: number;
  readonly queue: PeerRef[];
  readonly undelivered: PeerId[];
  /** The request that gets the report; null for a check of the members. */
  delivery: Delivery<GroupPublish> | null;
  delivered: number;
  openCount: number;
  report: GroupPublished | null;
};

/** The identifiers where a group's members are kept. */
export function groupPoints(group: string, degree: number): Id[] {
  return symmetricPoints(idOf(`group:${group}`), degree);
}

/**
 * Keeps the members of each group that has a point in this peer's range, as soft state that the members
 * refresh, and delivers publications to each of them. A keeper that has kept a group for a short time only also
 * asks the other points, so that a keeper's crash loses no publication. If those have new keepers too, it recalls the
 * members of its range.
 */
export class GroupKeeper {
  readonly #ring: RingState;
  readonly #links: LinkTable;
  readonly #router: MessagingRouter;
  readonly #courier: Courier;
  readonly #recall: Recall;
  readonly #config: GroupKeeperConfig;
  readonly #groups = new Map<string, Kept>();
  readonly #publishing = new Map<string, Publishing>();
  #recordCount = 0;

  constructor(
    { ring, links, router, courier, recall }: MessagingParts & { courier: Courier; recall: Recall },
    config: GroupKeeperConfig,
  ) {
    this.#ring = ring;
    this.#links = links;
    this.#router = router;
    this.#courier = courier;
    this.#recall = recall;
    this.#config = config;
  }

  get recordCount(): number {
    return this.#recordCount;
  }

  onDelivery(delivery: Delivery<GroupRequest>, out: MessagingOut): void {
    const { payload } = delivery;
    const origin = originOf(delivery, this.#ring);
    switch (payload.type) {
      case 'group.join': {
        if (payload.ref.peer !== origin) return out.count('group.strangeOrigin');
        const isFull = !this.#record(payload.group, { ...payload, isLapsed: false }, out);
        return this.#answer(delivery, { type: 'group.joinOk', isFull });
      }
      case 'group.leave': {
        const known = this.#groups.get(payload.group)?.members.get(origin);
        if (known && !isNewer(known, payload)) this.#remove(payload.group, origin);
        return this.#answer(delivery, { type: 'group.leaveOk' });
      }
      case 'group.members': {
        const list = (): void => {
          const refs = this.#members(payload.group, out).slice(0, GROUP_MEMBERS_MAX);
          const lapsed = this.#members(payload.group, out, { isLapsed: true });
          const isUnsure = this.#recall.isUnsure(out.now);
          const extras = { ...(lapsed.length > 0 && { lapsed }), ...(isUnsure && { isUnsure }) };
          this.#answer(delivery, { type: 'group.membersOk', refs, ...extras });
          if (payload.wantsCheck) this.#check(payload.group, out);
        };
        return payload.wantsRecall ? this.#recall.run(list, out) : list();
      }
      case 'group.publish':
        return this.#onPublish({ ...delivery, payload }, origin, out);
    }
  }

  onRecords({ group, refs, from }: GroupRecords, out: MessagingOut): void {
    for (const ref of refs) this.#recordUnlessKnown(group, ref, out);
    // When two rings merge, several peers can share the range that the sender has lost.
    if (from !== undefined) this.#handOver(group, refs, from, out);
  }

  /** The predecessor is now closer than `from`, the former one. */
  onRangeLost(from: PeerRef, out: MessagingOut): void {
    this.#sendUnsent(out);
    for (const group of this.#groups.keys()) {
      this.#handOver(group, this.#members(group, out), from.position, out);
    }
  }

  onLinkUp(peer: PeerId, out: MessagingOut): void {
    if (peer === this.#ring.pred.peer) this.#sendUnsent(out);
  }

  #sendUnsent(out: MessagingOut): void {
    for (const [group, kept] of this.#groups) {
      const from = kept.unsentFrom;
      kept.unsentFrom = null;
      if (from !== null) this.#handOver(group, this.#members(group, out), from, out);
    }
  }

  /** Sends members to the predecessor if the group has a point between `from` and that peer. */
  #handOver(group: string, refs: readonly PeerRef[], from: Id, out: MessagingOut): void {
    const { self, pred, terms } = this.#ring;
    if (!terms || !inOpenOpen(pred.position, from, self.position)) return;
    const isLost = (id: Id): boolean => inOpenClosed(id, from, pred.position);
    if (!groupPoints(group, terms.degree).some(isLost)) return;
    if (!this.#links.isOpen(pred.peer)) {
      const kept = this.#groups.get(group);
      if (kept) kept.unsentFrom ??= from;
      return;
    }
    for (let i = 0; i < refs.length; i += REFS_MAX) {
      const part = refs.slice(i, i + REFS_MAX);
      out.send(pred.peer, { type: 'group.records', group, refs: part, from });
    }
  }

  /** The range has grown: other keepers may know more members of the groups in it than this peer. */
  onRangeGained(out: MessagingOut): void {
    const completeMs = out.now + this.#config.completeMs;
    for (const kept of this.#groups.values()) kept.completeMs = completeMs;
    this.#recall.doubt(completeMs);
  }

  onTimer(out: MessagingOut): void {
    for (const group of this.#groups.keys()) this.#members(group, out);
    for (const [name, { deadlineMs, report }] of this.#publishing) {
      if (report && deadlineMs + REPORT_MS <= out.now) this.#publishing.delete(name);
    }
  }

  #record(
    group: string,
    { ref, number, isLapsed }: Omit<Member, 'untilMs'>,
    out: MessagingOut,
  ): boolean {
    const { groupCountMax, recordCountMax, recordMs } = this.#config;
    const kept = this.#groups.get(group) ?? this.#newKept(out);
    const known = kept.members.get(ref.peer);
    if (known && isNewer(known, { number, incarnation: ref.incarnation })) return true;
    const isNewGroup = kept.members.size === 0 && !this.#groups.has(group);
    const isFull =
      (isNewGroup && this.#groups.size >= groupCountMax) ||
      (!known && kept.members.size >= GROUP_MEMBERS_MAX) ||
      (!known && this.#recordCount >= recordCountMax);
    if (isFull) {
      out.count('group.full');
      return false;
    }
    this.#groups.set(group, kept);
    if (!known) this.#recordCount += 1;
    kept.members.set(ref.peer, { ref, number, untilMs: out.now + recordMs, isLapsed });
    return true;
  }

  #newKept(out: MessagingOut): Kept {
    const completeMs = out.now + this.#config.completeMs;
    return { members: new Map(), completeMs, checkMs: 0, unsentFrom: null };
  }

  #remove(group: string, peer: PeerId): void {
    const kept = this.#groups.get(group);
    if (!kept?.members.delete(peer)) return;
    this.#recordCount -= 1;
    if (kept.members.size === 0) this.#groups.delete(group);
  }

  /** The listed members, or else the lapsed ones. Removes those that have not refreshed their membership lately. */
  #members(group: string, out: MessagingOut, { isLapsed = false } = {}): PeerRef[] {
    const refs: PeerRef[] = [];
    for (const [peer, member] of this.#groups.get(group)?.members ?? []) {
      if (member.untilMs <= out.now) this.#remove(group, peer);
      else if (member.isLapsed === isLapsed) refs.push(member.ref);
    }
    return refs;
  }

  #onPublish(delivery: Delivery<GroupPublish>, publisher: PeerId, out: MessagingOut): void {
    const publish = delivery.payload;
    const name = `${publish.incarnation}/${publish.number}/${publisher}`;
    const known = this.#publishing.get(name);
    if (known) {
      known.delivery = delivery;
      if (known.report) this.#answer(delivery, known.report);
      return;
    }
    if (this.#publishing.size >= this.#config.publishCountMax) this.#dropReport();
    if (this.#publishing.size >= this.#config.publishCountMax) return out.count('group.refused');
    const publishing = { ...newPublishing(publish, publisher, out.now), delivery };
    this.#publishing.set(name, publishing);
    this.#complete(publish.group, out, members => {
      publishing.queue.push(...members.filter(({ peer }) => peer !== publisher));

      for (const { peer } of this.#members(publish.group, out, { isLapsed: true })) {
        const isTried = members.some(member => member.peer === peer);
        if (!isTried && peer !== publisher) publishing.undelivered.push(peer);
      }

      this.#fanOut(publishing, out);
    });
  }

  /** Sends an empty publication, which like any other finds the members that are gone. */
  #check(group: string, out: MessagingOut): void {
    const kept = this.#groups.get(group);
    if (!kept || out.now < kept.checkMs) return;
    kept.checkMs = out.now + CHECK_MS;
    const { peer, incarnation } = this.#ring.self;
    // No real publication has the number 0.
    const content = { group, incarnation, number: 0, payload: new Uint8Array() };
    const publish: GroupPublish = { type: 'group.publish', ...content, withinMs: CHECK_MS };
    const publishing = newPublishing(publish, peer, out.now);
    publishing.queue.push(...this.#members(group, out));
    this.#fanOut(publishing, out);
  }

  /**
   * Drops an old report to make room: if its publisher still asks for it, the members merely get the
   * publication again.
   */
  #dropReport(): void {
    for (const [name, { report }] of this.#publishing) {
      if (report) return void this.#publishing.delete(name);
    }
  }

  /** Passes on all members of a group, asking the other points first if this peer may not know them all. */
  #complete(group: string, out: MessagingOut, onMembers: (members: PeerRef[]) => void): void {
    const kept = this.#groups.get(group);
    const degree = this.#ring.terms?.degree ?? 1;
    const isComplete = kept !== undefined && kept.completeMs <= out.now;
    const others = isComplete
      ? []
      : groupPoints(group, degree).filter(point => !this.#ring.isResponsible(point));

    // This peer may have no room to keep them all.
    const told = new Map<PeerId, PeerRef>();
    const finish = (): void => {
      for (const ref of this.#members(group, out)) told.set(ref.peer, ref);
      onMembers([...told.values()]);
    };

    let openCount = others.length;
    if (openCount === 0) return this.#recall.run(finish, out);

    let isAnySure = false;
    const timeoutMs = this.#config.membersMs;
    for (const point of others) {
      this.#router.request(point, { type: 'group.members', group }, { timeoutMs }, answer => {
        if (answer?.type === 'group.membersOk') {
          if (!answer.isUnsure) isAnySure = true;
          for (const ref of answer.refs) {
            told.set(ref.peer, ref);
            this.#recordUnlessKnown(group, ref, out);
          }
          for (const ref of answer.lapsed ?? []) this.#recordLapsed(group, ref, out);
        }
        openCount -= 1;
        if (openCount > 0) return;

        if (isAnySure) finish();
        else this.#recall.run(finish, out);
      });
    }
  }

  /**
   * Records a member that another keeper reported, unless it is known: such reports must not keep a member that
   * has left from being forgotten.
   */
  #recordUnlessKnown(group: string, ref: PeerRef, out: MessagingOut): void {
    const known = this.#groups.get(group)?.members.get(ref.peer);
    if (known?.ref.incarnation === ref.incarnation) known.isLapsed = false; // It may have returned.
    if (known && known.ref.incarnation >= ref.incarnation) return;
    this.#record(group, { ref, number: 0, isLapsed: false }, out);
  }

  #recordLapsed(group: string, ref: PeerRef, out: MessagingOut): void {
    if (this.#groups.get(group)?.members.has(ref.peer)) return;
    this.#record(group, { ref, number: 0, isLapsed: true }, out);
  }

  #fanOut(publishing: Publishing, out: MessagingOut): void {
    while (publishing.openCount < this.#config.fanOut) {
      const ref = publishing.queue.shift();
      if (!ref) break;
      publishing.openCount += 1;
      this.#tell(publishing, ref, out);
    }
    if (publishing.openCount > 0 || publishing.report) return;
    const { delivered, undelivered } = publishing;
    publishing.report = { type: 'group.published', delivered, undelivered };
    if (publishing.delivery) this.#answer(publishing.delivery, publishing.report);
  }

  #tell(publishing: Publishing, ref: PeerRef, out: MessagingOut): void {
    const { group, incarnation, number, payload } = publishing.publish;
    const message: GroupDeliver = {
      type: 'group.deliver',
      to: ref.peer,
      group,
      publisher: publishing.publisher,
      incarnation,
      number,
      payload,
    };
    const member = this.#groups.get(group)?.members.get(ref.peer);
    // The member may have refreshed its membership meanwhile, in this run or the next.
    const isSame = () => this.#groups.get(group)?.members.get(ref.peer) === member;
    const lapse = (): void => {
      if (member && isSame()) member.isLapsed = true;
    };
    const isOver = (hasIt: boolean | null): void => {
      publishing.openCount -= 1;
      if (hasIt === true) publishing.delivered += 1;
      else if (hasIt === null) publishing.undelivered.push(ref.peer);
      if (publishing.openCount < this.#config.fanOut) this.#fanOut(publishing, out);
    };
    const errand: Errand = {
      peer: ref.peer,
      hint: ref,
      // This leaves some time for the report.
      deadlineMs: out.now + (publishing.deadlineMs - out.now) * 0.8,
      isSingle: false,
      mayWait: true,
      payload: () => message,
      onAnswer: answer => {
        if (answer.type !== 'group.deliverOk') return 'wait';

        // A peer that has restarted, as after a sleep, has not left the group. It may be about to join it again.
        const hasRestarted = (answer.incarnation ?? 0) > ref.incarnation;
        if (hasRestarted) lapse();
        else if (!answer.isMember && isSame()) this.#remove(group, ref.peer);

        isOver(answer.isStale || hasRestarted ? null : answer.isMember);
        return 'done';
      },
      onEnd: reason => {
        if (reason !== 'silent') lapse(); // It is not on the ring.
        isOver(null);
      },
    };
    if (!this.#courier.carry(errand, out)) isOver(null);
  }

  #answer({ trail, request }: Delivery<GroupRequest>, payload: GroupAnswer): void {
    this.#router.answer({ trail, request, payload });
  }
}

function newPublishing(publish: GroupPublish, publisher: PeerId, nowMs: number): Publishing {
  return {
    publish,
    publisher,
    deadlineMs: nowMs + publish.withinMs,
    queue: [],
    undelivered: [],
    delivery: null,
    delivered: 0,
    openCount: 0,
    report: null,
  };
}

/** Whether the record of a member is newer than this. */
function isNewer(
  { ref, number }: Member,
  than: { readonly incarnation: number; readonly number: number },
): boolean {
  if (ref.incarnation !== than.incarnation) return ref.incarnation > than.incarnation;
  return number > than.number;
}
