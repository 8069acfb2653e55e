import { decode } from '../kernel/codec.ts';
import { unreachable, type PeerId } from '../kernel/machine.ts';
import type { PeerDirectory } from '../messaging/directory.ts';
import type { Messaging } from '../messaging/messaging.ts';
import type { Lineages } from '../replication/lineage/lineages.ts';
import type { ReplicaKeeper } from '../replication/replica-keeper.ts';
import type { FailureDetector } from '../ring/failure-detector.ts';
import type { LinkTable } from '../ring/link-table.ts';
import type { Ring } from '../ring/ring.ts';
import type { Roster } from '../ring/roster.ts';
import type { FingerTable } from '../routing/finger-table.ts';
import type { LinkKeeper } from '../routing/link-keeper.ts';
import type { Router } from '../routing/router.ts';
import type { Transactions } from '../transaction/transactions.ts';
import type { PeerCommand, PeerEffect, PeerEnvironment, PeerInput } from './contract.ts';
import { onBulk, onEvent } from './event-wiring.ts';
import { deliver, receive } from './inbox.ts';
import { countStrange } from './message-handlers.ts';
import { PeerModules } from './modules.ts';
import type { PeerOutbox } from './outbox.ts';
import type { PeerCalls } from './peer-calls.ts';
import type { PeerPlace } from './place.ts';
import { decodeMessage, type PeerMessage, type RoutedPayload } from './protocol.ts';
import type { Relays } from './relays.ts';
import { onTimer } from './timers.ts';
import type { Tuning } from './tuning.ts';

/** After this long without any step this tab was frozen, and other peers may have suspected it. */
const FROZEN_MS = 3_000;

/** One peer, as its driver sees it. It is pure and synchronous: a step takes one input and returns its effects. */
export class Peer {
  readonly ring: Ring;
  readonly links: LinkTable;
  readonly relays: Relays;
  readonly roster: Roster;
  readonly detector: FailureDetector;
  readonly router: Router<RoutedPayload>;
  readonly fingers: FingerTable;
  readonly linkKeeper: LinkKeeper;
  readonly directory: PeerDirectory;
  readonly messaging: Messaging;
  readonly counters: Map<string, number>;
  /** Other networks of the same name. */
  readonly lineages: Lineages;
  /** The peer's former place, as recorded in its store; null for a new one. */
  readonly formerPlace: PeerPlace | null;
  readonly calls: PeerCalls;
  readonly #modules: PeerModules;
  readonly #out: PeerOutbox;
  readonly #wallMs: () => number;
  /** The time of day of this peer's last step: its own clock may stand still while the page is paused. */
  #awakeMs = Infinity;
  /** Whether it has said goodbye: other peers rely on its last messages, so it must do nothing more. */
  #hasSaidGoodbye = false;

  constructor(environment: PeerEnvironment) {
    const modules: PeerModules = new PeerModules(
      environment,
      delivery => deliver(modules, delivery),
      (from, bytes) => this.#onBytes(from, bytes),
    );
    this.#modules = modules;
    this.#out = modules.out;
    this.#wallMs = environment.wallMs?.bind(environment) ?? (() => this.#out.now);
    this.ring = modules.ring;
    this.links = modules.links;
    this.relays = modules.relays;
    this.roster = modules.roster;
    this.detector = modules.detector;
    this.router = modules.router;
    this.fingers = modules.fingers;
    this.linkKeeper = modules.linkKeeper;
    this.directory = modules.directory;
    this.messaging = modules.messaging;
    this.counters = modules.counters;
    this.lineages = modules.lineages;
    this.formerPlace = modules.formerPlace;
    this.calls = modules.calls;
  }

  /** The current values of the settings that may change while the peer runs. */
  get tuning(): Tuning {
    return this.#modules.tunable.tuning;
  }

  /** Null until the peer has a place and knows the terms of its ring. */
  get keeper(): ReplicaKeeper | null {
    return this.#modules.keeper;
  }

  /** Null as long as `keeper` is: transactions depend on the replicas. */
  get transactions(): Transactions | null {
    return this.#modules.transactions;
  }

  /** Whether the peer's network has ended. */
  get #isOver(): boolean {
    return this.#modules.holdings.isWiped;
  }

  /** Handles one input completely, and returns its effects. */
  step(input: PeerInput): readonly PeerEffect[] {
    this.#out.begin();
    const wallMs = this.#wallMs();
    const sleptMs = wallMs - this.#awakeMs;
    this.#awakeMs = wallMs;
    if (sleptMs > FROZEN_MS) this.messaging.onAlive(this.#out);
    this.detector.onStep(this.#out);
    this.#handle(input);
    this.#hearEvents();
    if (this.#modules.hasReplicas && !this.#isOver) this.roster.afterStep(this.#out);
    this.#hearEvents();
    return this.#out.take();
  }

  /** Passes the modules' events to each other, before the next input is handled. */
  #hearEvents(): void {
    for (let event = this.#out.nextEvent(); event; event = this.#out.nextEvent()) {
      onEvent(this.#modules, event);
    }
  }

  /** Returns the effects of the constructor: the driver carries them out before the first step. */
  start(): readonly PeerEffect[] {
    return this.#out.take();
  }

  #handle(input: PeerInput): void {
    const out = this.#out;
    const isGoodbye = input.type === 'command' && input.command.type === 'goodbye';
    if (this.#hasSaidGoodbye || (this.#isOver && !isGoodbye)) return;
    // The driver's link is then a leftover, perhaps of a former run.
    if ('from' in input && this.links.isRelayed(input.from)) return out.count('message.stray');
    switch (input.type) {
      case 'message':
        return this.#onBytes(input.from, input.bytes);
      case 'messages':
        return input.parts.forEach(part => this.#onBytes(input.from, part));
      case 'plainMessage':
        return this.#onMessage(input.from, input.message);
      case 'plainMessages':
        return input.messages.forEach(message => this.#onMessage(input.from, message));
      case 'released':
        return out.send(input.to, input.message);
      case 'timer':
        return onTimer(this.#modules, input.name);
      case 'read':
        return this.keeper?.parts.values.onRead(input.of, input.bytes);
      case 'storeFull':
        return this.#modules.holdings.keeper?.upkeep.run(({ standby }) =>
          standby?.onStoreFull(out),
        );
      case 'upkeep':
        return this.#modules.holdings.upkeep.provide(input.code);
      case 'command':
        return this.#onCommand(input.command);
      case 'linkUp':
        this.relays.onDirect(input.peer, input.incarnation);
        if (input.kind === 'tunnel') this.relays.onTunnel(input.peer);
        return this.links.onUp(input.peer, input.session, input, out);
      case 'linkDown':
        if (this.links.isRelayed(input.peer)) return;
        return this.links.onDown(input.peer, out);
      case 'linkHeard':
        if (!this.links.isOpen(input.peer)) return;
        this.linkKeeper.onUsed(input.peer, out.now);
        return this.detector.onHeard(input.peer, out);
      case 'bulk':
        return onBulk(this.#modules, input);
      case 'evidence':
        if (this.links.incarnation(input.peer) !== input.incarnation) {
          return out.count('detector.evidenceOfOtherRun');
        }
        return this.detector.onEvidence(input.peer, input.evidence, out);
      case 'linkFailed':
        return this.links.onFailed(input.peer, input.session, out);
      case 'linkSignal':
        return this.links.onSignal(input.peer, input.session, input.data, out);
      default:
        return unreachable(input);
    }
  }

  #onBytes(from: PeerId, bytes: Uint8Array): void {
    const message = decodeMessage(bytes);
    if (!message) return countStrange(this.#modules, decode(bytes)?.value);
    this.#onMessage(from, message);
  }

  #onMessage(from: PeerId, message: PeerMessage): void {
    this.#hearEvents(); // Events of the previous message in the same frame.
    if (!this.#isOver) receive(this.#modules, from, message);
  }

  #onCommand(command: PeerCommand): void {
    const out = this.#out;
    switch (command.type) {
      case 'found':
        this.ring.state.self = { ...this.ring.state.self, position: command.position };
        return this.ring.found(command.terms, out);
      case 'join':
        return this.ring.join({ position: command.position }, out);
      case 'actAlone':
        return this.ring.actAlone(out);
      case 'merge':
        return this.ring.merge(command.ref, out);
      case 'leave':
        if (command.keeps) this.keeper?.lastCopies?.keep(command.keeps);
        return this.ring.leave(out);
      case 'goodbye':
        return this.#sayGoodbye();
      case 'call':
        return this.calls.start(command.call, command.timeoutMs, command.op);
      case 'withdraw':
        return this.calls.withdraw(command.call);
      case 'profile':
        return this.roster.setProfile(command.profile);
      case 'limit':
        return this.messaging.budgets.set(command.budgets);
      case 'pin':
        return this.detector.setPinned(command.peer, command.isPinned, out);
      case 'tune':
        this.#modules.tunable.tuning = command.tuning;
        return;
      default:
        return unreachable(command);
    }
  }

  #sayGoodbye(): void {
    this.keeper?.witness?.releaseAll();
    // Relayed links first: a relay that has heard the goodbye passes nothing on.
    const { links, relays } = this;
    const open = [...links.openLinks].sort(([a], [b]) => relays.depthOf(b) - relays.depthOf(a));
    for (const [peer, { incarnation }] of open) {
      const words = this.#isOver ? null : this.keeper?.lastWordsTo(peer, incarnation);
      if (words) this.#out.send(peer, words);
      this.#out.send(peer, { type: 'link.goodbye' });
    }
    this.ring.state.standing = 'gone';
    this.#hasSaidGoodbye = true;
  }
}
