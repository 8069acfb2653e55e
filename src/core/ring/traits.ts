import * as v from 'valibot';
import { isSamePeer, type PeerId } from '../kernel/machine.ts';
import type { MessageFamily } from '../kernel/message-family.ts';
import { peerRef, quantity } from '../kernel/schema.ts';

/** Maximum length of a label, in UTF-16 code units. */
export const LABEL_CHARS_MAX = 64;

/** Maximum length of a list of candidates: three classes, each of eight browsers with eight tabs. */
const CANDIDATES_MAX = 192;

export const ROLES = ['auto', 'member', 'guest', 'always-on'] as const;

/**
 * Whether a tab keeps replicas. `'member'`: at once. `'guest'`: never. `'always-on'`: a majority of them. `'auto'`:
 * like a member, but a browser that is new to the network takes only spare replicas during its first minute.
 */
export type Role = (typeof ROLES)[number];

/** What a peer tells other peers about itself, for the placement of replicas and for messages to users. */
export const traits = v.object({
  /** The failure domain: a random id that all tabs of one browser profile share. */
  browser: v.pipe(v.string(), v.minLength(1), v.maxLength(64)),
  /** When the browser first joined, by its own clock. It only breaks ties. */
  sinceMs: quantity,
  /** The role in effect: `'auto'` is `'probation'` or `'member'`. */
  role: v.picklist(['guest', 'probation', 'member', 'always-on']),
  /** Whether its goodbye can be expected to arrive when its tab is closed. */
  isReliable: v.boolean(),
  /** It has given up its place, and waits for other peers to take its replicas. */
  isLeaving: v.exactOptional(v.literal(true)),
  label: v.exactOptional(v.pipe(v.string(), v.maxLength(LABEL_CHARS_MAX))),
});

/** A run of a peer with its traits. */
export const card = v.object({ ref: peerRef, traits });

/** Sent on every link, and again after each change. Only peers that follow the sender get its `candidates`. */
export const rosterTell = v.object({
  type: v.literal('roster.tell'),
  card,
  candidates: v.exactOptional(v.pipe(v.array(card), v.maxLength(CANDIDATES_MAX))),
});

export type Traits = v.InferOutput<typeof traits>;
export type Card = v.InferOutput<typeof card>;
export type RosterTell = v.InferOutput<typeof rosterTell>;

export const ROSTER_MESSAGES: MessageFamily<RosterTell> = {
  linked: [rosterTell],
  unanswered: ['roster.tell'],
};

/** A browser's history in one network. The driver stores it for all tabs of the browser. */
export type Tenure = {
  /** Time that its tabs have spent in the network; counted only until probation is over. Null: not recorded. */
  readonly servedMs: number | null;
  /** The peer of this browser that founded a network of this name, if any. */
  readonly founder: PeerId | null;
};

/** What the driver knows about the tab and its browser. The peer derives its traits from it. */
export type Profile = Tenure &
  Pick<Traits, 'browser' | 'sinceMs' | 'isReliable' | 'label'> & {
    readonly role: Role;
    /** False for phones and for tabs without a disk: with the role `'auto'` they stay on probation. */
    readonly isLasting: boolean;
  };

/** The profile of a member that is the only tab of its browser. */
export function memberProfile(browser: string): Profile {
  const tenure = { servedMs: Infinity, founder: null };
  return { browser, sinceMs: 0, role: 'member', isReliable: true, isLasting: true, ...tenure };
}

/** Whether the peer takes replicas. */
export function isEligible({ role, isLeaving }: Traits): boolean {
  return role !== 'guest' && !isLeaving;
}

export function isSameCard({ ref, traits }: Card, other: Card): boolean {
  const isSameRef = isSamePeer(ref, other.ref) && ref.position === other.ref.position;
  return isSameRef && isSameTraits(traits, other.traits);
}

export function isSameTraits(a: Traits | null, b: Traits | null): boolean {
  if (a === b || !a || !b) return a === b;
  return (
    a.browser === b.browser &&
    a.sinceMs === b.sinceMs &&
    a.role === b.role &&
    a.isReliable === b.isReliable &&
    a.isLeaving === b.isLeaving &&
    a.label === b.label
  );
}
