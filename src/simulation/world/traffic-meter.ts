import type { PeerInput } from '../../peer/contract.ts';
import type { PeerMessage } from '../../peer/protocol.ts';
import type { PeerRun } from './peer-run.ts';

/** Counts the traffic of runs that have a `Tabring`. Each message counts as a frame; without the codec it has 0 bytes. */
export class TrafficMeter {
  readonly #sizes = new WeakMap<PeerMessage, number>();

  countOut({ owner }: PeerRun, message: PeerMessage, bytes: number): void {
    if (bytes > 0) this.#sizes.set(message, bytes);
    if (!owner) return;
    owner.traffic.framesOut += 1;
    owner.traffic.messagesOut += 1;
    owner.traffic.bytesOut += bytes;
  }

  countIn({ id, owner }: PeerRun, input: PeerInput): void {
    if (input.type !== 'plainMessage' && input.type !== 'plainMessages') return;
    if (!owner || input.from === id) return;
    for (const message of input.type === 'plainMessage' ? [input.message] : input.messages) {
      owner.traffic.framesIn += 1;
      owner.traffic.messagesIn += 1;
      owner.traffic.bytesIn += this.#sizes.get(message) ?? 0;
    }
  }
}
