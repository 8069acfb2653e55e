import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { shardOf } from '../src/runtime/bootstrap/shard.ts';

/** The open websockets, with the shard by which a proxy has routed each. */
export class Shards {
  readonly #shards = new Map<Duplex, string | undefined>();

  add({ url = '' }: IncomingMessage, stream: Duplex): void {
    this.#shards.set(stream, /shard[=-](\w+)/.exec(url)?.[1]);
    stream.once('close', () => this.#shards.delete(stream));
  }

  /** Closes the websockets that have this network's shard. */
  close(network: string): void {
    const closing = shardOf(network);
    for (const [stream, shard] of this.#shards) if (shard === closing) stream.destroy();
  }
}
