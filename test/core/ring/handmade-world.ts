import { expect } from 'chai';
import {
  inOpenClosed,
  inOpenOpen,
  SPACE,
  toId,
  type Id,
} from '../../../src/core/kernel/identifier.ts';
import type { PeerId, PeerRef, SessionId } from '../../../src/core/kernel/machine.ts';
import type {
  PeerConfig,
  PeerEffect,
  PeerEvent,
  PeerInput,
  PeerOp,
  PeerResult,
} from '../../../src/core/peer/contract.ts';
import * as upkeep from '../../../src/core/peer/upkeep.ts';
import { Peer } from '../../../src/core/peer/peer.ts';
import { decodeMessage, encodeMessage, type PeerMessage } from '../../../src/core/peer/protocol.ts';
import type { RingState } from '../../../src/core/ring/ring-state.ts';
import { Random } from '../../../src/simulation/world/random.ts';

/** Peers are called by their names, which are their identities. */
export type Name = string;

/** What is under way from one peer to another, in order: messages, and the end of the link. */
type Parcel = { readonly type: string; readonly input: PeerInput; readonly message?: PeerMessage };

type Actor = {
  readonly name: Name;
  peer: Peer;
  incarnation: number;
  readonly timers: Map<string, number>;
  readonly links: Set<Name>;
  isOver: boolean;
  /** What its store says of its place, and of the ring that this was on. */
  place: unknown;
};

/** A link that both ends have agreed on, and that has not opened yet. */
type Opening = { readonly from: Name; readonly to: Name; readonly session: SessionId };

export type WorldOptions = {
  readonly config?: PeerConfig;
  readonly seed?: number;
  /** Claims that overlap are counted, in `overlapCount`, instead of ending the scenario. */
  readonly allowsOverlap?: boolean;
};

/** What was asked of a peer, and what came of it; null while that is open. */
export type Call = { result: PeerResult | null };

/** More deliveries, or timers, than this without any time passing never come to an end. */
const STEPS_MAX = 20_000;

/**
 * A few whole peers and the links between them, all of it worked by hand: a message arrives when
 * the test says so, in order per pair of peers; time passes when the test says so. What is not held
 * back flows by itself while time passes.
 *
 * After every step of every peer it is checked that no two members claim the same identifiers, that
 * a peer answers only for what is in its range, and that it gives away only what it has given up
 * before.
 */
export class HandmadeWorld {
  /** Milliseconds of virtual time; the same clock for all. */
  nowMs = 0;
  /** Steps after which two peers claimed the same; above 0 only where that is allowed. */
  overlapCount = 0;
  readonly #actors = new Map<Name, Actor>();
  readonly #lanes = new Map<string, { from: Name; to: Name; parcels: Parcel[] }>();
  readonly #sessions = new Map<SessionId, { readonly from: Name; to: Name | null }>();
  readonly #held = new Set<string>();
  readonly #unlinkable = new Set<string>();
  readonly #calls = new Map<number, Call>();
  readonly #config: PeerConfig;
  readonly #random: Random;
  readonly #allowsOverlap: boolean;
  #openings: Opening[] = [];
  #openingsHeld = false;
  #nextCall = 1;

  constructor(options: WorldOptions = {}) {
    this.#config = {
      hasReplicas: false,
      // Nobody looks for other rings, unless a test is about that: each pointer has one reason.
      merge: { isAutomatic: false },
      hasRelays: false,
      ...options.config,
    };
    this.#random = new Random(options.seed ?? 1);
    this.#allowsOverlap = options.allowsOverlap ?? false;
  }

  /** A ring of these peers at these shares of the circle, perfect and at rest. */
  grow(places: Readonly<Record<Name, number>>): this {
    const [first, ...others] = Object.entries(places);
    if (!first) throw new RangeError('a ring of nobody');
    this.found(first[0], first[1]);
    for (const [name, place] of others) {
      this.join(name, place, [first[0]]);
      this.settle();
    }
    return this;
  }

  /** A peer that founds a ring of its own; or anew one of a network that was founded by another. */
  found(name: Name, place: number, by: Name = name): void {
    this.#add(name);
    const founder = idOf(by);
    const terms = { degree: 4, slotCount: 64, foundedAtMs: 0, founder };
    this.#command(name, { type: 'found', terms, position: at(place) });
  }

  /** A peer that wants to stand at this place, or at none in particular; it knows these members. */
  join(name: Name, place: number | null, contacts: readonly Name[]): void {
    this.#add(name);
    for (const contact of contacts) this.openLink(name, contact);
    this.#command(name, { type: 'join', position: place === null ? null : at(place) });
  }

  leave(name: Name): void {
    this.#command(name, { type: 'leave' });
  }

  /** The peer is gone, and nobody is told. What it sent before is under way still. */
  crash(name: Name): void {
    const actor = this.#actor(name);
    actor.isOver = true;
    actor.timers.clear();
    this.#openings = this.#openings.filter(({ from, to }) => from !== name && to !== name);
  }

  /** The peer says goodbye on all its links, and is gone. */
  close(name: Name): void {
    this.#command(name, { type: 'goodbye' });
    this.crash(name);
  }

  /**
   * A new run of a peer that is gone; it knows these members, and of the ring that it was on only if
   * `isReturning`.
   */
  rejoin(name: Name, place: number, contacts: readonly Name[], isReturning = false): void {
    const actor = this.#actor(name);
    if (!isReturning) actor.place = null;
    actor.incarnation += 1;
    actor.links.clear();
    actor.timers.clear();
    actor.isOver = false;
    this.#begin(actor);
    for (const contact of contacts) this.openLink(name, contact);
    this.#command(name, { type: 'join', position: at(place) });
  }

  /** What a driver does after a failed join: the same run asks its contacts again. */
  searchAgain(name: Name, place: number): void {
    this.#command(name, { type: 'join', position: at(place) });
  }

  /** A link made without the ring. */
  openLink(a: Name, b: Name): void {
    this.#open({ from: a, to: b, session: null });
  }

  /** The driver of `name` hears only now that a link to a former run of `peer` had opened. */
  lateLink(name: Name, peer: Name, incarnation: number): void {
    const up = { type: 'linkUp', session: null, kind: 'simulated' } as const;
    this.#step(this.#actor(name), { ...up, peer: idOf(peer), incarnation });
  }

  /** No link between these two can open from now on; one that is open stays. */
  forbidLink(a: Name, b: Name): void {
    this.#unlinkable.add(pair(a, b));
  }

  allowLink(a: Name, b: Name): void {
    this.#unlinkable.delete(pair(a, b));
  }

  /** The channel is closed at both ends, and what was under way on it is lost. */
  cutLink(a: Name, b: Name): void {
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      this.#lanes.delete(lane(from, to));
      const actor = this.#actor(from);
      if (actor.links.delete(to) && !actor.isOver) {
        this.#step(actor, { type: 'linkDown', peer: idOf(to) });
      }
    }
  }

  hasLink(a: Name, b: Name): boolean {
    return this.#actor(a).links.has(b);
  }

  /** From now on what `from` says to `to` waits until the test delivers it. */
  hold(from: Name, to: Name): void {
    this.#held.add(lane(from, to));
  }

  release(from: Name, to: Name): void {
    this.#held.delete(lane(from, to));
  }

  /** New links open when `connect` says so, and not by themselves. */
  holdOpenings(): void {
    this.#openingsHeld = true;
  }

  /** Opens the link that these two have agreed on. */
  connect(a: Name, b: Name): void {
    const opening = this.#openings.find(({ from, to }) => pair(from, to) === pair(a, b));
    if (!opening) throw new Error(`${a} and ${b} have not agreed on a link`);
    this.#openings.splice(this.#openings.indexOf(opening), 1);
    this.#open(opening);
  }

  isConnecting(a: Name, b: Name): boolean {
    return this.#openings.some(({ from, to }) => pair(from, to) === pair(a, b));
  }

  /** What is under way from one to the other, the next one first. */
  messages(from: Name, to: Name): PeerMessage[] {
    const parcels = this.#lanes.get(lane(from, to))?.parcels ?? [];
    return parcels.flatMap(({ message }) => message ?? []);
  }

  /** The types of the messages under way from one to the other, the next one first. */
  underWay(from: Name, to: Name): string[] {
    return this.messages(from, to).map(({ type }) => type);
  }

  /** The next message of this type under way; a test that wants it there and does not see it fails. */
  peek<T extends PeerMessage['type']>(from: Name, to: Name, type: T): PeerMessage & { type: T } {
    const found = this.messages(from, to).find(message => message.type === type);
    if (!found) throw new Error(`no ${type} is under way from ${from} to ${to}`);
    return found as PeerMessage & { type: T };
  }

  /**
   * Delivers what is under way from one to the other in order, up to the first message of this type,
   * or only the next one.
   */
  deliver(from: Name, to: Name, type?: PeerMessage['type']): void {
    if (type !== undefined) this.peek(from, to, type);
    for (;;) {
      const parcel = this.#take(from, to);
      if (!parcel) throw new Error(`nothing is under way from ${from} to ${to}`);
      if (type === undefined || parcel.type === type) return;
    }
  }

  /** Delivers all that is under way from one to the other. */
  deliverAll(from: Name, to: Name): void {
    for (let i = 0; this.#take(from, to) && i < STEPS_MAX; i++);
  }

  /** What is under way from one to the other never arrives. */
  lose(from: Name, to: Name): void {
    this.#lanes.delete(lane(from, to));
  }

  /** One more message, or the same one again, as if the sender had said it now. */
  say(from: Name, to: Name, message: PeerMessage): void {
    this.#send(this.#actor(from), to, message);
  }

  /** The timer of this name runs out now, whenever it was due. */
  fire(name: Name, timer: string): void {
    const actor = this.#actor(name);
    const dueMs = actor.timers.get(timer);
    if (dueMs === undefined) throw new Error(`${name} has set no timer ${timer}`);
    this.nowMs = Math.max(this.nowMs, dueMs);
    actor.timers.delete(timer);
    this.#step(actor, { type: 'timer', name: timer });
  }

  hasTimer(name: Name, timer: string): boolean {
    return this.#actor(name).timers.has(timer);
  }

  /** Delivers all that is not held, and all that comes of it, at this moment. */
  flow(): void {
    for (let i = 0; i < STEPS_MAX; i++) {
      const next = this.#nextLane();
      if (next) this.#take(next.from, next.to);
      else if (!this.#openNext()) return;
    }
    throw new Error(`${STEPS_MAX} messages at one moment, and no end`);
  }

  /** Lets time pass: timers run out, and what is not held flows. */
  run(durationMs: number): void {
    const endMs = this.nowMs + durationMs;
    let stepCount = 0;
    for (;;) {
      this.flow();
      const next = this.#nextTimer(endMs);
      if (!next) break;
      const beforeMs = this.nowMs;
      this.fire(next.name, next.timer);
      stepCount = this.nowMs === beforeMs ? stepCount + 1 : 0;
      if (stepCount > STEPS_MAX) throw new Error(`${next.name}: ${next.timer} runs out for ever`);
    }
    this.nowMs = endMs;
  }

  /** Lets time pass until the ring is perfect; says what is wrong if it is not in time. */
  settle(withinMs = 30_000): void {
    const untilMs = this.nowMs + withinMs;
    this.flow();
    while (this.faults().length > 0 && this.nowMs < untilMs) this.run(50);
    expect(this.faults(), `not settled after ${withinMs} ms`).to.deep.equal([]);
  }

  /** Asks a peer who is responsible for a place. */
  lookup(name: Name, place: number): Call {
    return this.call(name, { type: 'lookup', key: at(place) });
  }

  call(name: Name, op: PeerOp, timeoutMs = 10_000): Call {
    const number = this.#nextCall++;
    const call: Call = { result: null };
    this.#calls.set(number, call);
    this.#command(name, { type: 'call', call: number, timeoutMs, op });
    return call;
  }

  state(name: Name): RingState {
    return this.#actor(name).peer.ring.state;
  }

  peer(name: Name): Peer {
    return this.#actor(name).peer;
  }

  count(name: Name, counter: string): number {
    return this.#actor(name).peer.counters.get(counter) ?? 0;
  }

  /** Whether the peer answers for this place just now. */
  claims(name: Name, place: number): boolean {
    const { isOver, peer } = this.#actor(name);
    return !isOver && peer.ring.state.isResponsible(at(place));
  }

  /** All that answer for this place: more than one must never be. */
  claimants(place: number): Name[] {
    return this.#live().flatMap(({ name }) => (this.claims(name, place) ? [name] : []));
  }

  /** What is wrong with the ring as a whole, in words; empty when it is perfect. */
  faults(): string[] {
    const faults: string[] = [];
    const live = this.#live().sort((a, b) => positionOf(a) - positionOf(b));
    for (const [i, { name, peer }] of live.entries()) {
      const { state } = peer.ring;
      const [next, before] = [live[(i + 1) % live.length], live.at(i - 1)];
      if (state.standing !== 'member') faults.push(`${name} is ${state.standing}`);
      if (state.succ.peer !== next?.name) faults.push(`${name} follows ${state.succ.peer}`);
      if (state.pred.peer !== before?.name) faults.push(`${name} has ${state.pred.peer} before it`);
      if (state.isPredSuspected) faults.push(`${name} suspects its predecessor`);
      const followers = [...state.predList.keys()].filter(peer => peer !== name);
      const expected = live.length > 1 ? [before?.name] : [];
      if (followers.join() !== expected.join()) {
        faults.push(`${name} is followed by ${followers.join(', ') || 'nobody'}`);
      }
    }
    return faults;
  }

  #live(): Actor[] {
    return [...this.#actors.values()].filter(({ isOver }) => !isOver);
  }

  #actor(name: Name): Actor {
    const actor = this.#actors.get(name);
    if (!actor) throw new Error(`nobody is called ${name}`);
    return actor;
  }

  #add(name: Name): void {
    if (this.#actors.has(name)) throw new Error(`somebody is called ${name} already`);
    const actor: Actor = {
      name,
      peer: this.#newPeer(name, 1),
      incarnation: 1,
      timers: new Map(),
      links: new Set(),
      isOver: false,
      place: null,
    };
    this.#actors.set(name, actor);
    this.#carryOut(actor, actor.peer.start());
  }

  #begin(actor: Actor): void {
    actor.peer = this.#newPeer(actor.name, actor.incarnation, actor.place);
    this.#carryOut(actor, actor.peer.start());
  }

  #newPeer(name: Name, incarnation: number, place: unknown = null): Peer {
    const random = this.#random.fork();
    return new Peer({
      peer: idOf(name),
      incarnation,
      records: place === null ? [] : [{ table: 'meta', key: 'place', value: place }],
      now: () => this.nowMs,
      random: () => random.next(),
      config: this.#config,
      upkeep,
    });
  }

  #command(name: Name, command: (PeerInput & { type: 'command' })['command']): void {
    this.#step(this.#actor(name), { type: 'command', command });
  }

  #step(actor: Actor, input: PeerInput, heard?: PeerMessage): void {
    if (actor.isOver) return;
    const effects = actor.peer.step(input);
    this.#check(actor);
    for (const effect of effects) {
      if (effect.type === 'send') this.#checkSaid(actor, effect.message, heard);
    }
    this.#carryOut(actor, effects);
  }

  #carryOut(actor: Actor, effects: readonly PeerEffect[]): void {
    for (const effect of effects) this.#apply(actor, effect);
  }

  #apply(actor: Actor, effect: PeerEffect): void {
    const { name } = actor;
    switch (effect.type) {
      case 'send':
        return this.#send(actor, effect.to, effect.message);
      case 'setTimer':
        return void actor.timers.set(effect.name, this.nowMs + effect.delayMs);
      case 'clearTimer':
        return void actor.timers.delete(effect.name);
      case 'persist':
        // Durable at once: the disk has its own tests.
        for (const { table, key, value } of effect.changes) {
          if (table === 'meta' && key === 'place') actor.place = value;
        }
        return;
      case 'emit':
        return this.#onEvent(actor, effect.event);
      case 'dial': {
        const { peer, session } = effect;
        this.#sessions.set(session, { from: name, to: null });
        return this.#step(actor, { type: 'linkSignal', peer, session, data: 'offer' });
      }
      case 'signal':
        return this.#signal(actor, effect.peer, effect.session, effect.data);
      case 'cancel':
        this.#sessions.delete(effect.session);
        this.#openings = this.#openings.filter(({ session }) => session !== effect.session);
        return;
      case 'hangUp':
        if (!actor.links.delete(effect.peer)) return;
        return this.#post(name, effect.peer, {
          type: 'down',
          input: { type: 'linkDown', peer: idOf(name) },
        });
    }
  }

  #onEvent(actor: Actor, event: PeerEvent): void {
    if (event.type === 'call.done') {
      const call = this.#calls.get(event.call);
      if (call) call.result = event.result;
    } else if (event.type === 'replica.drained') {
      this.close(actor.name); // Its range is another's: it goes.
    }
  }

  #send(actor: Actor, to: Name, message: PeerMessage): void {
    if (to !== actor.name && !actor.links.has(to)) return;
    const bytes = encodeMessage(message);
    if (!decodeMessage(bytes)) throw new Error(`not a message: ${JSON.stringify(message)}`);
    const input = { type: 'message', from: idOf(actor.name), bytes } as const;
    this.#post(actor.name, to, { type: message.type, message, input });
  }

  #post(from: Name, to: Name, parcel: Parcel): void {
    const key = lane(from, to);
    const known = this.#lanes.get(key);
    if (known) known.parcels.push(parcel);
    else this.#lanes.set(key, { from, to, parcels: [parcel] });
  }

  #take(from: Name, to: Name): Parcel | null {
    const parcel = this.#lanes.get(lane(from, to))?.parcels.shift();
    if (!parcel) return null;
    const actor = this.#actor(to);
    const isLinked = actor.links.has(from) || from === to;
    if (!isLinked) return parcel; // The link it came by was given up meanwhile.
    if (parcel.type === 'down') actor.links.delete(from);
    this.#step(actor, parcel.input, parcel.message);
    return parcel;
  }

  #nextLane(): { from: Name; to: Name } | null {
    for (const [key, next] of this.#lanes) {
      if (next.parcels.length > 0 && !this.#held.has(key)) return next;
    }
    return null;
  }

  #openNext(): boolean {
    if (this.#openingsHeld) return false;
    const next = this.#openings.find(({ from, to }) => !this.#unlinkable.has(pair(from, to)));
    if (!next) return false;
    this.connect(next.from, next.to);
    return true;
  }

  #nextTimer(untilMs: number): { name: Name; timer: string } | null {
    let next: { name: Name; timer: string } | null = null;
    let dueMs = untilMs;
    for (const { name, timers } of this.#live()) {
      for (const [timer, atMs] of timers) {
        if (atMs > dueMs || (atMs === dueMs && next)) continue;
        next = { name, timer };
        dueMs = atMs;
      }
    }
    return next;
  }

  /** What browsers do: each side describes itself at once, and then the candidates are tried. */
  #signal(actor: Actor, peer: Name, session: SessionId, data: string): void {
    const dialing = this.#sessions.get(session);
    if (!dialing) return;
    if (data === 'offer') {
      dialing.to = actor.name;
      this.#step(actor, { type: 'linkSignal', peer: idOf(peer), session, data: 'answer' });
    } else if (dialing.to !== null) {
      this.#openings.push({ from: dialing.from, to: dialing.to, session });
    }
  }

  #open({ from, to, session }: { from: Name; to: Name; session: SessionId | null }): void {
    const [one, other] = [this.#actor(from), this.#actor(to)];
    if (one.isOver || other.isOver) return;
    if (session !== null) this.#sessions.delete(session);
    if (!one.links.has(to) || !other.links.has(from)) {
      // What was sent over a link that one end had given up is lost with it.
      this.lose(from, to);
      this.lose(to, from);
    }
    one.links.add(to);
    other.links.add(from);
    const up = { type: 'linkUp', session, kind: 'simulated' } as const;
    this.#step(one, { ...up, peer: idOf(to), incarnation: other.incarnation });
    this.#step(other, { ...up, peer: idOf(from), incarnation: one.incarnation });
  }

  /** No two peers of one ring claim the same, after whatever `actor` has just done. */
  #check(actor: Actor): void {
    const { state } = actor.peer.ring;
    for (const other of this.#live()) {
      const theirs = other.peer.ring.state;
      if (other !== actor && theirs.terms?.founder === state.terms?.founder) {
        this.#checkDisjoint(state, theirs);
      }
      // Who has a place answers for the range that ends there, and nobody else for any.
      const { position } = theirs.self;
      const isInRange = inOpenClosed(position, state.pred.position, state.self.position);
      const mayClaim = state.standing === 'member' && isInRange;
      if (state.isResponsible(position) === mayClaim) continue;
      throw new Error(`${actor.name} is wrong about whether it answers for where ${other.name} is`);
    }
  }

  /** Ranges overlap exactly if one of the two holds the end of the other. */
  #checkDisjoint(a: RingState, b: RingState): void {
    for (const { self } of [a, b]) {
      if (!a.isResponsible(self.position) || !b.isResponsible(self.position)) continue;
      this.overlapCount += 1;
      if (this.#allowsOverlap) return;
      throw new Error(`${a.self.peer} and ${b.self.peer} both claim where ${self.peer} stands`);
    }
  }

  /** What a peer says of its range, just before it is on its way. */
  #checkSaid(actor: Actor, message: PeerMessage, heard: PeerMessage | undefined): void {
    const { self, pred, standing } = actor.peer.ring.state;
    if (message.type === 'ring.joinOk') {
      const hasShrunk = inOpenOpen(pred.position, message.pred.position, self.position);
      if (hasShrunk && pred.position === message.joined.position) return;
      throw new Error(`${actor.name} gives a place away that it has not given up`);
    }
    const isAnswer = message.type === 'route.answer' && heard?.type === 'route.forward';
    if (!isAnswer || message.payload.type !== 'routing.lookupOk') return;
    const { owner } = message.payload;
    const isOwn = owner.peer === self.peer && standing === 'member';
    if (isOwn && inOpenClosed(heard.key, pred.position, self.position)) return;
    throw new Error(`${actor.name} says that ${owner.peer} is responsible, and it is not`);
  }
}

export const PLACES = { o: 0.1, p: 0.2, r: 0.6, s: 0.8 };

/** These peers on a perfect ring, with every link that they will make. */
export function perfectRing(places: Readonly<Record<Name, number>> = PLACES): HandmadeWorld {
  const world = new HandmadeWorld().grow(places);
  world.run(3_000);
  expect(world.faults()).to.deep.equal([]);
  return world;
}

export function fixOf(src: PeerRef): PeerMessage {
  return { type: 'ring.fix', src, dead: null, chain: [], branchHeight: 0 };
}

/** The place at this share of the circle, 0 to below 1. */
export function at(share: number): Id {
  return toId(Math.floor(share * SPACE));
}

/** Names are identities: short ones, for people to read. */
export function idOf(name: Name): PeerId {
  return name as PeerId;
}

export function refOf(world: HandmadeWorld, name: Name): PeerRef {
  return world.state(name).self;
}

function lane(from: Name, to: Name): string {
  return `${from}>${to}`;
}

function pair(a: Name, b: Name): string {
  return a < b ? `${a}=${b}` : `${b}=${a}`;
}

function positionOf({ peer }: Actor): number {
  return peer.ring.state.self.position;
}
