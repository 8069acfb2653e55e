import { TabringError } from '../../core/kernel/errors.ts';
import type { Id } from '../../core/kernel/identifier.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { PeerEvent } from '../../core/peer/contract.ts';
import type { RingTerms } from '../../core/ring/ring-message.ts';
import type { LinkedPeer } from '../../runtime/contact-finder.ts';
import type { EnteringPeer } from '../../runtime/entry-ports.ts';
import { Deferred, unlessAborted } from '../../runtime/wait.ts';
import type { SessionWorld } from './page-world.ts';
import type { PeerRun } from './peer-run.ts';
import type { SimulatedBootstrap, SimulatedLink } from './simulated-bootstrap.ts';

/** A run of a simulated page's own peer, as `Entry` and `ContactFinder` see it. It stands for `HostedPeer`. */
export class SimulatedOwnPeer implements EnteringPeer<SimulatedLink> {
  readonly run: PeerRun;
  readonly driver: LinkedPeer<SimulatedLink>;
  readonly #world: SessionWorld;
  #joined = new Deferred<boolean>();

  constructor(world: SessionWorld, run: PeerRun, bootstrap: SimulatedBootstrap) {
    this.run = run;
    this.#world = world;
    this.driver = {
      peer: run.peer,
      step: input => world.step(run, input),
      addLink: async ({ run: other }) => {
        if (run.isOver || other.isOver) {
          throw new TabringError('unreachable', 'the link ended before the greeting arrived');
        }

        // A contact that was only silent still has its link, whose counts and messages stay.
        const known = run.links.get(other.id);
        const isLinked =
          known?.isOver === false && !known.isLost && known === other.links.get(run.id);
        if (!isLinked) world.link(run, other);
        return other.id;
      },
      isLinkedTo: page => {
        const other = bootstrap.runOf(page);
        return (
          other !== null && run.links.has(other.id) && !run.peer.detector.isSuspected(other.id)
        );
      },
    };
  }

  get id(): PeerId {
    return this.run.id;
  }

  get hasPlace(): boolean {
    const { standing } = this.run.peer.ring.state;
    return standing !== 'idle' && standing !== 'joining';
  }

  found(terms: RingTerms, position: Id): void {
    if (this.foundAgain()) return;
    this.driver.step({ type: 'command', command: { type: 'found', terms, position } });
  }

  foundAgain(): boolean {
    const place = this.run.peer.formerPlace;
    if (place) this.driver.step({ type: 'command', command: { type: 'found', ...place } });
    return place !== null;
  }

  join(signal: AbortSignal): Promise<boolean> {
    const position = this.run.peer.formerPlace?.position ?? null;
    this.#joined = new Deferred();
    this.driver.step({ type: 'command', command: { type: 'join', position } });
    return unlessAborted(this.#joined.reached, signal);
  }

  /** The store's `giveUpOwn`, or the end of the session, follows and ends the run. */
  stop(): void {}

  onEvent(event: PeerEvent): void {
    if (event.type === 'ring.joined') this.#joined.reach(true);
    if (event.type === 'ring.joinFailed') this.#joined.reach(false);
  }

  /** Links this peer to another one in its page. */
  meet(other: PeerRun): void {
    this.#world.link(this.run, other);
  }
}
