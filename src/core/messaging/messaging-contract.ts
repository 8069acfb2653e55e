import type { Outbox, PeerId, PeerRef } from '../kernel/machine.ts';
import type { FailureDetector } from '../ring/failure-detector.ts';
import type { LinkTable } from '../ring/link-table.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { ModuleRouter } from '../routing/router.ts';
import type { Answer, Interval, Unanswered } from './broadcast-message.ts';
import type { PeerDirectory } from './directory.ts';
import type { MessagingMessage, MessagingRouted } from './messaging-message.ts';

/** The messaging operations that a peer offers to its application. */
export type MessagingOp =
  /** Resolves once the other peer has received the message. */
  | { readonly type: 'send'; readonly peer: PeerId; readonly payload: Uint8Array }
  /** Resolves with the reply of the other peer's handler. */
  | {
      readonly type: 'request';
      readonly peer: PeerId;
      readonly handler?: string;
      readonly payload: Uint8Array;
    }
  /** A handler's outcome for the request with this token; done at once. */
  | { readonly type: 'reply'; readonly token: number; readonly outcome: HandlerOutcome }
  /** Sends to every other peer of the ring. */
  | { readonly type: 'broadcast'; readonly payload: Uint8Array }
  /** Sends a question to the handlers of this name on all peers, this one included, and merges their answers. */
  | { readonly type: 'ask'; readonly handler: string; readonly payload: Uint8Array }
  /** A handler's outcome for the question with this token; done at once. */
  | { readonly type: 'answer'; readonly token: number; readonly outcome: HandlerOutcome }
  | { readonly type: 'groupJoin'; readonly group: string }
  | { readonly type: 'groupLeave'; readonly group: string }
  | { readonly type: 'groupMembers'; readonly group: string }
  | { readonly type: 'groupPublish'; readonly group: string; readonly payload: Uint8Array };

export type HandlerOutcome =
  | { readonly type: 'reply'; readonly payload: Uint8Array }
  /** `isBusy`: an interceptor refused the request for load, and the handler has not run. */
  | {
      readonly type: 'threw';
      readonly text: string;
      readonly isBusy?: boolean;
      readonly error?: Uint8Array;
    }
  | { readonly type: 'noHandler' };

/**
 * Why a message or a request failed. `unknown`: the ring does not know the peer; `absent`: it is not at its
 * recorded position; `silent`: it did not answer by the deadline. If a request ends `unknown` or `absent`, the
 * other peer has not executed it; if it may have, the reason is `lost`.
 */
export type MailFailure =
  | 'unknown'
  | 'absent'
  | 'silent'
  /** A request was sent, and whether its handler ran is not known. */
  | 'lost'
  /** The handler was still at work at the deadline. */
  | 'running'
  | 'handler'
  | 'noHandler'
  | 'busy';

export type MessagingResult =
  /** Done, without a value. */
  | { readonly type: 'delivered' }
  | { readonly type: 'replied'; readonly payload: Uint8Array }
  | {
      readonly type: 'mailFailed';
      readonly reason: MailFailure;
      readonly text: string;
      readonly error?: Uint8Array;
    }
  | {
      readonly type: 'spread';
      /** Peers reached, the origin not counted. */
      readonly reached: number;
      readonly unreached: readonly Interval[];
      /** Answers to a question: one, unless they could not be merged. */
      readonly answers?: readonly Answer[];
      readonly failures?: readonly Unanswered[];
    }
  | { readonly type: 'listed'; readonly members: readonly PeerId[] }
  | {
      readonly type: 'published';
      readonly delivered: number;
      readonly undelivered: readonly PeerId[];
    };

export type MessagingEvent =
  | { readonly type: 'message.received'; readonly from: PeerId; readonly payload: Uint8Array }
  /** Expects a `reply` with this token. Each request is emitted once. */
  | {
      readonly type: 'message.request';
      readonly token: number;
      readonly from: PeerId;
      readonly handler?: string;
      readonly payload: Uint8Array;
      /** How much longer the requester waits for the reply. */
      readonly withinMs: number;
    }
  /** Expects an `answer` with this token. Each question is emitted once. */
  | {
      readonly type: 'message.question';
      readonly token: number;
      readonly from: PeerId;
      readonly handler: string;
      readonly payload: Uint8Array;
      /** How much longer an answer can be included. */
      readonly withinMs: number;
    }
  | {
      readonly type: 'message.broadcast';
      readonly from: PeerRef;
      readonly payload: Uint8Array;
      /** Delegations between the origin and this peer. */
      readonly hops: number;
    }
  | {
      readonly type: 'message.group';
      readonly group: string;
      readonly from: PeerId;
      readonly payload: Uint8Array;
    };

export type MessagingRouter = ModuleRouter<MessagingRouted>;

/** The modules of the peer that messaging uses. */
export type MessagingParts = {
  readonly ring: RingState;
  readonly links: LinkTable;
  readonly detector: FailureDetector;
  readonly directory: PeerDirectory;
  readonly router: MessagingRouter;
  shortcuts(): Iterable<PeerRef>;
};

export type OnResult = (result: MessagingResult) => void;
export type MessagingOut = Outbox<MessagingMessage, MessagingEvent>;
