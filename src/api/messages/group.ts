import { isOwnName, reportOutsideWrite } from '../data/outside-calls.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { Storable, Value } from '../../core/kernel/value.ts';
import type { Environment } from '../platform/environment.ts';
import { MemberWatch, type MembersChangeEvent } from '../monitoring/member-watch.ts';
import type { PeerMessageEvent, PublishResult } from './messages.ts';
import type { CallOptions } from '../options.ts';

/** The events of a `Group`, by name. */
export interface GroupEventMap {
  /** Another peer has published a value. Adding a listener joins the group. */
  message: PeerMessageEvent;
  /**
   * The members have changed. While there are listeners, the members are polled every two seconds; the first poll
   * always fires the event. Adding a listener does not join the group.
   */
  memberschange: MembersChangeEvent;
}

/** What a group needs of the peer that it belongs to. */
export interface GroupPorts {
  readonly environment: Environment;
  hasLeft(): boolean;
  members(options: CallOptions): Promise<readonly PeerId[]>;
  join(options: CallOptions): Promise<void>;
  leave(options: CallOptions): Promise<void>;
  publish(payload: Value, options: CallOptions): Promise<PublishResult>;
  /** Joins because a listener was added; no caller awaits the result. */
  joinUnasked(): void;
}

/**
 * A publish/subscribe topic, returned by `ring.group(name)`. Its members receive what other peers publish. Four
 * peers of the ring, chosen by the group's name, keep the list of members. Members renew their membership every 20
 * seconds; a crashed one is removed after a minute, or as soon as a publication does not reach it.
 *
 * Each publication is delivered at most once, and not to its publisher. If a peer awaits each publication before the
 * next, they arrive in order; there is no other ordering. Publications are not stored for later members.
 */
export class Group extends EventTarget {
  /** The name that was given to `Tabring.group`. */
  readonly name: string;
  readonly #ports: GroupPorts;
  readonly #watch: MemberWatch;

  constructor(name: string, ports: GroupPorts) {
    super();
    this.name = name;
    this.#ports = ports;
    this.#watch = new MemberWatch({
      environment: ports.environment,
      members: () => ports.members({}),
      hasLeft: () => ports.hasLeft(),
      dispatch: event => void this.dispatchEvent(event),
    });
  }

  /** Like `addEventListener`. Returns a function that removes the listener. */
  on<K extends keyof GroupEventMap>(
    type: K,
    listener: (event: GroupEventMap[K]) => void,
  ): () => void {
    const untyped = listener as (event: Event) => void;
    this.addEventListener(type, untyped);
    return () => this.removeEventListener(type, untyped);
  }

  /** A listener for `message` joins the group. To know when joining has succeeded, await `join`. */
  override addEventListener(...args: Parameters<EventTarget['addEventListener']>): void {
    super.addEventListener(...args);
    if (args[0] === 'message') this.#ports.joinUnasked();
    if (args[0] === 'memberschange') this.#watch.onAdded(args[1], args[2]);
  }

  /** Removing a listener does not leave the group. */
  override removeEventListener(...args: Parameters<EventTarget['removeEventListener']>): void {
    super.removeEventListener(...args);
    if (args[0] === 'memberschange') this.#watch.onRemoved(args[1]);
  }

  /**
   * The ids of the members, sorted. A peer need not be a member to ask. A tab that closed without leaving stays listed
   * for up to a minute, or for about ten seconds while any tab listens for `memberschange`.
   *
   * @throws TabringError `unreachable` when the peers that keep the list do not answer; `invalid-argument`, `timeout`,
   *   `aborted`, `left`.
   */
  members(options: CallOptions = {}): Promise<readonly PeerId[]> {
    return this.#ports.members(options);
  }

  /**
   * Joins the group; publications arrive from the moment it resolves. Calling it again has no effect.
   *
   * @throws TabringError `busy` when the group has 1,024 members, or this peer is in 256 groups; `unreachable` when
   *   the peers that keep the member list do not answer (this peer keeps trying); `invalid-argument`, `timeout`, `aborted`, `left`.
   */
  join(options: CallOptions = {}): Promise<void> {
    return this.#ports.join(options);
  }

  /** Leaves the group, so that no more publications arrive. Listeners stay registered for a later `join`. */
  leave(options: CallOptions = {}): Promise<void> {
    return this.#ports.leave(options);
  }

  /**
   * Sends a value of at most 64 KiB to every other member, and resolves to a report of which members have received
   * it. A peer need not be a member to publish. A publication that is repeated over another route still arrives only
   * once.
   *
   * @throws TabringError `invalid-argument`; `unreachable` when the peers that keep the member list do not answer;
   *   `outcome-unknown` when this peer restarted during the call; `timeout`, `aborted`, `left`.
   */
  publish<T>(payload: T & Storable<T>, options?: CallOptions): Promise<PublishResult>;
  publish(payload: Value, options?: CallOptions): Promise<PublishResult>;
  publish(payload: Value, options: CallOptions = {}): Promise<PublishResult> {
    if (!isOwnName(this.name)) reportOutsideWrite('group.publish', { options });
    return this.#ports.publish(payload, options);
  }
}
