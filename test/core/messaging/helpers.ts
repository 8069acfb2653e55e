import type { PeerId, PeerRef } from '../../../src/core/kernel/machine.ts';
import type { PeerMessage } from '../../../src/core/peer/protocol.ts';
import {
  Simulation,
  type PeerOp,
  type PeerResult,
  type SimulatedPeer,
  type SimulationOptions,
} from '../../../src/simulation/index.ts';
import { isLong } from '../../support/scale.ts';
import { addPeers, bytes, grow as growRing, text } from '../scenario/helpers.ts';

/** What applications on top of simulated peers got to see. */
export class Received {
  readonly messages: { readonly by: PeerId; readonly from: PeerId; readonly text: string }[] = [];
  readonly broadcasts: {
    readonly by: PeerId;
    readonly from: PeerRef;
    readonly text: string;
    readonly hops: number;
  }[] = [];
  readonly publications: {
    readonly by: PeerId;
    readonly group: string;
    readonly from: PeerId;
    readonly text: string;
  }[] = [];

  constructor(sim: Simulation) {
    sim.onEvent.push(({ id: by }, event) => {
      switch (event.type) {
        case 'message.received':
          return void this.messages.push({ by, from: event.from, text: text(event.payload) });
        case 'message.broadcast':
          return void this.broadcasts.push({
            by,
            from: event.from,
            text: text(event.payload),
            hops: event.hops,
          });
        case 'message.group':
          return void this.publications.push({
            by,
            group: event.group,
            from: event.from,
            text: text(event.payload),
          });
        default:
          return;
      }
    });
  }
}

export type Handled = { readonly host: SimulatedPeer; readonly text: string };

/** Lets every peer answer requests after so many milliseconds; returns those that were handled. */
export function handle(sim: Simulation, afterMs: number): Handled[] {
  const handled: Handled[] = [];
  sim.onEvent.push((host, event) => {
    if (event.type !== 'message.request') return;
    const { token, payload } = event;
    const { incarnation } = host;
    const asked = text(payload);
    handled.push({ host, text: asked });
    sim.after(afterMs, () => {
      if (!host.peer || host.incarnation !== incarnation) return; // The run that was asked is over.
      const outcome = { type: 'reply', payload: bytes(`${asked}, ${host.id}`) } as const;
      sim.call(host, { type: 'reply', token, outcome }, () => undefined);
    });
  });
  return handled;
}

/** Counts messages over links by what they carry. */
export function countSent(sim: Simulation): Map<string, number> {
  const counts = new Map<string, number>();
  sim.onSend.push((_, message) => {
    const type = typeOf(message);
    counts.set(type, (counts.get(type) ?? 0) + 1);
  });
  return counts;
}

/** The type of a message, or of what it carries along a route. */
export function typeOf(message: PeerMessage): string {
  const isRouted = message.type === 'route.forward' || message.type === 'route.answer';
  return isRouted ? message.payload.type : message.type;
}

/** Begins a call, and tells later what became of it. */
export function begin(
  sim: Simulation,
  host: SimulatedPeer,
  op: PeerOp,
  timeoutMs = 10_000,
): { result: PeerResult | null } {
  const call: { result: PeerResult | null } = { result: null };
  sim.call(host, op, result => (call.result = result), timeoutMs);
  return call;
}

export function send(to: PeerId, said: string): PeerOp {
  return { type: 'send', peer: to, payload: bytes(said) };
}

export function ask(of: PeerId, said: string): PeerOp {
  return { type: 'request', peer: of, payload: bytes(said) };
}

/** The reply, or why there is none. */
export function replyOf(result: PeerResult | null): string {
  if (result?.type === 'replied') return text(result.payload);
  return result?.type === 'mailFailed' ? result.reason : String(result?.type);
}

/** Messages do not depend on the replicas, whose slots would take most of the time of a join. */
export function grow(count: number, options: SimulationOptions): Simulation {
  return growRing(count, { ...(!isLong && { slotCount: 1 }), ...options });
}

/** A ring in which some pairs can never have a link, so that it has branches. */
export function growBranched(options: SimulationOptions, unlinkableShare: number): Simulation {
  const config = { hasReplicas: false, hasRelays: false, ...options.config };
  const sim = new Simulation({ ...options, network: { unlinkableShare }, config });
  addPeers(sim, 20, 300).run(60_000);
  return sim;
}
