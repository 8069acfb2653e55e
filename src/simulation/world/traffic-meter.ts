import type { PeerId } from '../../core/kernel/machine.ts';
import type { PeerInput } from '../../core/peer/contract.ts';
import type { PeerMessage } from '../../core/peer/protocol.ts';
import { noTraffic, type Traffic } from '../../runtime/traffic.ts';

/** The encoded sizes of the messages on their way. */
const sizes = new WeakMap<PeerMessage, number>();

/** Building these names for each message would take a noticeable part of a run. */
const FIELDS = {
  In: ['framesIn', 'messagesIn', 'bytesIn'],
  Out: ['framesOut', 'messagesOut', 'bytesOut'],
} as const;

/** Counts the traffic of one run for its `Tabring`. Each message is a frame; without the codec it has 0 bytes. */
export class TrafficMeter {
  readonly total = noTraffic();
  /** By the peer at the other end of each open link. */
  readonly links = new Map<PeerId, Traffic>();

  /** Records the size of a message for the meters of its sender and its receiver. */
  static weigh(message: PeerMessage, bytes: number): void {
    if (bytes > 0) sizes.set(message, bytes);
  }

  onSend(to: PeerId, message: PeerMessage): void {
    this.#count(to, message, 'Out');
  }

  onInput(input: PeerInput): void {
    if (input.type === 'linkUp') this.links.set(input.peer, noTraffic());
    if (input.type === 'linkDown') this.links.delete(input.peer);
    if (input.type === 'plainMessage') this.#count(input.from, input.message, 'In');
    if (input.type !== 'plainMessages') return;
    for (const message of input.messages) this.#count(input.from, message, 'In');
  }

  #count(peer: PeerId, message: PeerMessage, way: 'In' | 'Out'): void {
    const link = this.links.get(peer);
    if (!link) return; // A message of the peer to itself.
    const [frames, messages, bytes] = FIELDS[way];
    for (const traffic of [this.total, link]) {
      traffic[frames] += 1;
      traffic[messages] += 1;
      traffic[bytes] += sizes.get(message) ?? 0;
    }
  }
}
