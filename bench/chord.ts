import { inOpenClosed, inOpenOpen, SPACE, toId, type Id } from '../src/core/kernel/identifier.ts';

/** A peer of the baseline: its number in the schedule, and where it stands. */
export type ChordRef = { readonly peer: number; readonly position: Id };

export type ChordMessage =
  /** Who is the successor of `id`? Goes from hand to hand; the answer goes straight to `origin`. */
  | {
      readonly type: 'findSuccessor';
      readonly id: Id;
      readonly origin: number;
      readonly use: ChordUse;
      readonly hops: number;
    }
  | { readonly type: 'successor'; readonly use: ChordUse; readonly owner: ChordRef }
  | { readonly type: 'getPredecessor' }
  | {
      readonly type: 'predecessor';
      readonly pred: ChordRef | null;
      readonly successors: readonly ChordRef[];
    }
  | { readonly type: 'notify'; readonly src: ChordRef };

/** What an answer is for: a place on the ring, or the finger of this level. */
export type ChordUse = 'join' | number;

export type ChordInput =
  /** `contact` is on the ring; null: found one. */
  | { readonly type: 'join'; readonly contact: number | null }
  | { readonly type: 'message'; readonly from: number; readonly message: ChordMessage }
  | { readonly type: 'timer'; readonly name: ChordTimer }
  /** The failure detector of this peer has something to say. */
  | { readonly type: 'suspect' | 'alive'; readonly peer: number };

export type ChordTimer = 'stabilize' | 'join';

/** How a step gets done what it wants. */
export interface ChordOut {
  send(to: number, message: ChordMessage): void;
  setTimer(name: ChordTimer, delayMs: number): void;
  /** Asks for a `join` input with somebody who is on the ring. */
  wantContact(): void;
}

export type ChordConfig = {
  readonly stabilizeMs: number;
  /** An unanswered join is tried again after this, with another contact. */
  readonly joinMs: number;
  /** r, the length of the successor list. */
  readonly successorCount: number;
};

/** As tabring's: one round of stabilization a second, eight successors. */
export const CHORD_CONFIG: ChordConfig = {
  stabilizeMs: 1_000,
  joinMs: 2_000,
  successorCount: 8,
};

/** Fingers looked up in each round of stabilization. */
const FINGERS_PER_ROUND = 4;

/** A search that has taken so many steps is lost. */
const HOPS_MAX = 256;

/**
 * A peer of Chord, as a pure machine: the baseline. `join`, `stabilize`, `notify`, `fix_fingers` and
 * `check_predecessor` as the paper writes them, with its successor lists. (Stoica, Morris,
 * Liben-Nowell, Karger, Kaashoek, Dabek and Balakrishnan, "Chord: a scalable peer-to-peer lookup
 * protocol for Internet applications", IEEE/ACM Transactions on Networking 11(1), 2003.)
 *
 * Where the paper leaves a choice, the one that is better for Chord was taken: a peer that has
 * joined stabilizes at once, and then once a period; a successor that is suspected is replaced at
 * once; without a predecessor a peer claims nothing (see `range`).
 */
export class ChordPeer {
  readonly self: ChordRef;
  readonly #config: ChordConfig;
  readonly #suspected = new Set<number>();
  /** By level i: the successor of self + SPACE / 2^i. */
  readonly #fingers = new Map<number, ChordRef>();
  #pred: ChordRef | null = null;
  /** Nearest first; empty before the peer has joined. */
  #successors: readonly ChordRef[] = [];
  #level = 1;
  #hasTimer = false;

  constructor(self: ChordRef, config: ChordConfig = CHORD_CONFIG) {
    this.self = self;
    this.#config = config;
  }

  get pred(): ChordRef | null {
    return this.#pred;
  }

  /** Null before the peer has joined. */
  get succ(): ChordRef | null {
    return this.#successors[0] ?? null;
  }

  /** Everybody whose failure this peer has to notice. */
  get watched(): ReadonlySet<number> {
    const watched = new Set(this.#successors.map(({ peer }) => peer));
    if (this.#pred) watched.add(this.#pred.peer);
    watched.delete(this.self.peer);
    return watched;
  }

  /**
   * What the peer itself takes to be its own: `(pred, self]`. Without a predecessor it does not know
   * where that begins, so it is nothing; the founder, alone, has the whole circle.
   */
  get range(): { readonly from: Id; readonly to: Id } | null {
    const { position } = this.self;
    if (this.#pred) return { from: this.#pred.position, to: position };
    return this.succ?.peer === this.self.peer ? { from: position, to: position } : null;
  }

  /**
   * What the peer tells everybody who asks: that its successor owns `(self, succ]`. This, in the
   * paper, is how a lookup is answered; the owner is not asked.
   */
  get answer(): { readonly owner: number; readonly from: Id; readonly to: Id } | null {
    const { succ } = this;
    return succ && { owner: succ.peer, from: this.self.position, to: succ.position };
  }

  step(input: ChordInput, out: ChordOut): void {
    switch (input.type) {
      case 'join':
        return this.#join(input.contact, out);
      case 'message':
        return this.#onMessage(input.from, input.message, out);
      case 'timer':
        return input.name === 'join' ? this.#retry(out) : this.#onRound(out);
      case 'suspect':
        return this.#onSuspect(input.peer, out);
      case 'alive':
        return void this.#suspected.delete(input.peer);
    }
  }

  #join(contact: number | null, out: ChordOut): void {
    if (this.succ) return;
    if (contact === null) return this.#enter(this.self, out);
    const { peer, position } = this.self;
    out.send(contact, {
      type: 'findSuccessor',
      id: position,
      origin: peer,
      use: 'join',
      hops: 0,
    });
    out.setTimer('join', this.#config.joinMs);
  }

  #retry(out: ChordOut): void {
    if (!this.succ) out.wantContact();
  }

  #enter(succ: ChordRef, out: ChordOut): void {
    this.#pred = null;
    this.#successors = [succ];
    this.#stabilize(out);
    if (this.#hasTimer) return; // It had joined before, and lost all of its successors.
    this.#hasTimer = true;
    out.setTimer('stabilize', this.#config.stabilizeMs);
  }

  #onRound(out: ChordOut): void {
    out.setTimer('stabilize', this.#config.stabilizeMs);
    this.#stabilize(out);
    for (let i = 0; i < FINGERS_PER_ROUND; i++) this.#fixFinger(out);
  }

  #stabilize(out: ChordOut): void {
    const { succ } = this;
    if (!succ) return;
    if (succ.peer !== this.self.peer) return out.send(succ.peer, { type: 'getPredecessor' });
    // Its own successor: the answer is at hand.
    this.#onPredecessor(succ.peer, { pred: this.#pred, successors: this.#successors }, out);
  }

  #fixFinger(out: ChordOut): void {
    const { self, succ } = this;
    if (!succ || succ.peer === self.peer) return;
    const id = toId(self.position + Math.floor(SPACE / 2 ** this.#level));
    // Nearer than the successor no finger is of use.
    if (inOpenClosed(id, self.position, succ.position)) {
      this.#level = 1;
      return;
    }
    this.#find({ id, origin: self.peer, use: this.#level, hops: 0 }, out);
    this.#level += 1;
  }

  #onMessage(from: number, message: ChordMessage, out: ChordOut): void {
    this.#suspected.delete(from); // It lives.
    switch (message.type) {
      case 'findSuccessor':
        return this.#find(message, out);
      case 'successor':
        return this.#onSuccessor(message.use, message.owner, out);
      case 'getPredecessor':
        return out.send(from, {
          type: 'predecessor',
          pred: this.#pred,
          successors: this.#successors,
        });
      case 'predecessor':
        if (from === this.succ?.peer) this.#onPredecessor(from, message, out);
        return;
      case 'notify':
        return this.#onNotify(message.src);
    }
  }

  #find(question: Omit<ChordMessage & { type: 'findSuccessor' }, 'type'>, out: ChordOut): void {
    const { self, succ } = this;
    const { id, origin, use, hops } = question;
    if (!succ || hops >= HOPS_MAX) return; // The one who asked asks again.
    if (inOpenClosed(id, self.position, succ.position)) {
      if (origin === self.peer) return this.#onSuccessor(use, succ, out);
      return out.send(origin, { type: 'successor', use, owner: succ });
    }
    const next = this.#closestPreceding(id) ?? succ;
    out.send(next.peer, { type: 'findSuccessor', ...question, hops: hops + 1 });
  }

  #closestPreceding(id: Id): ChordRef | null {
    let closest: ChordRef | null = null;
    for (const ref of [...this.#successors, ...this.#fingers.values()]) {
      const from = closest?.position ?? this.self.position;
      if (this.#suspected.has(ref.peer) || ref.peer === this.self.peer) continue;
      if (inOpenOpen(ref.position, from, id)) closest = ref;
    }
    return closest;
  }

  #onSuccessor(use: ChordUse, owner: ChordRef, out: ChordOut): void {
    if (use !== 'join') this.#fingers.set(use, owner);
    else if (!this.succ) this.#enter(owner, out);
  }

  /** The second half of `stabilize`: the successor has told its predecessor. */
  #onPredecessor(
    from: number,
    { pred, successors }: Omit<ChordMessage & { type: 'predecessor' }, 'type'>,
    out: ChordOut,
  ): void {
    const { self, succ } = this;
    if (!succ) return;
    const isBetter =
      pred !== null &&
      !this.#suspected.has(pred.peer) &&
      inOpenOpen(pred.position, self.position, succ.position);
    const others = from === self.peer ? [] : [succ, ...successors];
    this.#setSuccessors(isBetter ? [pred, ...others] : [succ, ...others.slice(1)]);
    const notified = this.succ;
    if (notified && notified.peer !== self.peer) {
      out.send(notified.peer, { type: 'notify', src: self });
    }
  }

  #onNotify(src: ChordRef): void {
    const { position } = this.self;
    if (this.#pred && !inOpenOpen(src.position, this.#pred.position, position)) return;
    this.#pred = src;
  }

  #onSuspect(peer: number, out: ChordOut): void {
    this.#suspected.add(peer);
    if (this.#pred?.peer === peer) this.#pred = null; // `check_predecessor`
    for (const [level, ref] of this.#fingers) if (ref.peer === peer) this.#fingers.delete(level);
    if (!this.succ) return;
    this.#setSuccessors(this.#successors.filter(ref => ref.peer !== peer));
    if (!this.succ) out.wantContact(); // All are gone: what is left is to join anew.
  }

  #setSuccessors(refs: readonly ChordRef[]): void {
    const known = new Map<number, ChordRef>();
    for (const ref of refs) {
      const isSelf = ref.peer === this.self.peer && known.size > 0;
      if (!isSelf && !this.#suspected.has(ref.peer)) known.set(ref.peer, ref);
    }
    this.#successors = [...known.values()].slice(0, this.#config.successorCount);
  }
}
