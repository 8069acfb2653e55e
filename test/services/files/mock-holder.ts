import { createManifest, hashOf, idOf } from '../../../src/services/files/manifest.ts';
import { BLOCK_BYTES, decode, encode, PIPE_NAME } from '../../../src/services/files/swarm/wire.ts';
import type { Message } from '../../../src/services/files/swarm/wire.ts';
import type { PeerId } from '../../../src/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { JOIN, PIECE_BYTES } from './world.ts';

/** Changes an answer of the holder, or withholds it by returning null. */
export type Tamper = (answer: Message) => Message | Uint8Array | null;

export interface MockHolder {
  readonly peer: PeerId;
  readonly id: string;
  readonly received: readonly Message[];
}

/** Flips a bit of every block. */
export const LIAR: Tamper = answer =>
  answer.type === 'block'
    ? { ...answer, bytes: answer.bytes.map((byte, i) => (i === 7 ? byte ^ 1 : byte)) }
    : answer;

/** Opens a tab that serves one file by the wire protocol alone. Its manifest must be asked for. */
export async function mockHolder(
  simulation: Simulation,
  content: Uint8Array,
  tamper: Tamper,
): Promise<MockHolder> {
  const ring = await simulation.join(JOIN);
  const hashes = [];
  for (let at = 0; at < content.length; at += PIECE_BYTES) {
    hashes.push(await hashOf(content.slice(at, at + PIECE_BYTES), ring.environment));
  }
  const manifest = createManifest(content.length, hashes);
  const id = await idOf(manifest, ring.environment);
  const answerTo = (message: Message): Message | null => {
    const bitmap = new Uint8Array(4_096).fill(255);
    if (message.type === 'want') return { type: 'offer', id, bitmap, peers: [], manifest: null };
    if (message.type === 'askManifest') return { ...message, type: 'manifest', ...manifest };
    if (message.type !== 'request') return null;
    const from = message.block * BLOCK_BYTES;
    return { ...message, type: 'block', bytes: content.subarray(from, from + BLOCK_BYTES) };
  };
  const received: Message[] = [];
  ring.accept(PIPE_NAME, async pipe => {
    for await (const bytes of pipe) {
      const honest = answerTo(received[received.push(decode(bytes)!) - 1]!);
      const answer = honest && tamper(honest);
      await pipe.ready;
      if (answer) pipe.send(answer instanceof Uint8Array ? answer : encode(answer));
    }
  });
  return { peer: ring.id, id, received };
}
