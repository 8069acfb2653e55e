import type { Id } from '../../../src/core/kernel/identifier.ts';
import type { PeerId, PeerRef } from '../../../src/core/kernel/machine.ts';
import { DETECTOR_CONFIG, FailureDetector } from '../../../src/core/ring/failure-detector.ts';
import type { LinkKind, LinkTable } from '../../../src/core/ring/link-table.ts';
import { RingState } from '../../../src/core/ring/ring-state.ts';
import type { Shortcuts } from '../../../src/core/routing/path-search.ts';
import { Router, type Delivery } from '../../../src/core/routing/router.ts';
import type { RouteMessage } from '../../../src/core/routing/routing-message.ts';
import { linksOf, Recorder } from '../ring/recorder.ts';

/** What the tests send: a word. */
export type Word = string;

export type Node = {
  readonly ref: PeerRef;
  readonly ring: RingState;
  readonly links: LinkTable;
  readonly detector: FailureDetector;
  readonly router: Router<Word>;
  readonly out: Recorder<RouteMessage<Word>, never>;
  /** Fingers, as the test likes them. */
  readonly fingers: PeerRef[];
  readonly ideals: Map<PeerId, Id>;
  /** Corrections that this peer was asked for: from whom, and for which ideal. */
  readonly used: { readonly from: PeerId; readonly ideal: Id }[];
};

/**
 * Routers with ring states made by hand, one for each position, and the links that a test says.
 * Messages arrive in the order they were sent, at once.
 */
export class Mesh {
  readonly nodes = new Map<PeerId, Node>();
  /** Who got what, in order. */
  readonly delivered: { readonly at: PeerId; readonly delivery: Delivery<Word> }[] = [];
  messageCount = 0;

  /** A ring of peers, named by letters, at these positions; nobody is linked. */
  constructor(positions: Readonly<Record<string, number>>) {
    for (const [name, position] of Object.entries(positions)) this.#add(name, position as Id);
    const all = [...this.nodes.values()].sort((a, b) => a.ref.position - b.ref.position);
    all.forEach(({ ring }, i) => {
      const others = [...all.slice(i + 1), ...all.slice(0, i)].map(({ ref }) => ref);
      ring.standing = 'member';
      ring.successors = others.slice(0, 8);
      ring.succ = others[0] ?? ring.self;
      ring.pred = others.at(-1) ?? ring.self;
      ring.follow(ring.pred, 0);
    });
  }

  node(name: string): Node {
    const node = this.nodes.get(name as PeerId);
    if (!node) throw new Error(`no node ${name}`);
    return node;
  }

  link(a: string, b: string, kind: LinkKind = 'simulated'): void {
    for (const [one, other] of [[a, b] as const, [b, a] as const]) {
      const { links, detector, out } = this.node(one);
      links.onUp(other as PeerId, null, { incarnation: 1, kind }, out as never);
      detector.watch(other as PeerId, out as never);
      out.events.length = 0;
    }
  }

  linkAll(except: readonly (readonly [string, string])[] = []): void {
    const names = [...this.nodes.keys()];
    for (const a of names) {
      for (const b of names) {
        const isLeftOut = except.some(pair => pair.includes(a) && pair.includes(b));
        if (a < b && !isLeftOut) this.link(a, b);
      }
    }
  }

  unlink(a: string, b: string): void {
    this.node(a).links.onDown(b as PeerId, this.node(a).out as never);
    this.node(b).links.onDown(a as PeerId, this.node(b).out as never);
  }

  /** Asks once, without retries; what came back, or null. */
  request(from: string, key: number): { answer: Word | null; messages: number } {
    const { router, out } = this.node(from);
    let answer: Word | null = null;
    const before = this.messageCount;
    const options = { timeoutMs: 10_000, hasRetries: false };
    router.request(key as Id, 'who?', options, word => (answer = word), out);
    this.settle();
    return { answer, messages: this.messageCount - before };
  }

  /** Until no message is under way. */
  settle(): void {
    for (let isBusy = true; isBusy;) {
      isBusy = false;
      for (const { ref, out } of this.nodes.values()) {
        for (const { to, message } of out.take().sent) {
          isBusy = true;
          this.messageCount += 1;
          if (this.messageCount > 10_000) throw new Error('messages for ever');
          this.nodes.get(to)?.router.onMessage(ref.peer, message, this.node(to).out);
        }
      }
    }
  }

  #add(name: string, position: Id): void {
    const ref: PeerRef = { peer: name as PeerId, incarnation: 1, position };
    const out = new Recorder<RouteMessage<Word>, never>();
    const ring = new RingState(ref);
    const detector = new FailureDetector(DETECTOR_CONFIG);
    const links = linksOf(ref);
    const fingers: PeerRef[] = [];
    const ideals = new Map<PeerId, Id>();
    const used: { from: PeerId; ideal: Id }[] = [];
    const shortcuts: Shortcuts = {
      known: () => fingers,
      idealOf: peer => ideals.get(peer) ?? null,
      onUsed: (from, ideal) => used.push({ from, ideal }),
    };
    const router = new Router<Word>({
      ring,
      links,
      detector,
      shortcuts,
      deliver: delivery => {
        this.delivered.push({ at: ref.peer, delivery });
        router.answer({ ...delivery, payload: ref.peer }, out);
      },
    });
    this.nodes.set(ref.peer, { ref, ring, links, detector, router, out, fingers, ideals, used });
  }
}
