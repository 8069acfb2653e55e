import type { Environment } from '../../index.ts';
import {
  BaseChannel,
  FRAME_BYTES_MAX,
  UNPROVED_FRAME_BYTES_MAX,
} from '../../services/access/channels/base-channel.ts';

/** From a client to its gateway, and back again twice that. */
const LATENCY_MS = 10;

/** One end of a link between a simulated client and a gateway. It receives on the timers of its own page. */
export class SimulatedChannel extends BaseChannel {
  readonly kind = 'local';
  readonly binding = 'simulated';
  readonly unsentBytes = 0;
  readonly #environment: Environment;
  #other: SimulatedChannel = this;
  #isCut = false;

  private constructor(frameBytesMax: number, environment: Environment) {
    super(frameBytesMax);
    this.#environment = environment;
  }

  static pair(
    ofClient: Environment,
    ofGateway: Environment,
  ): { client: SimulatedChannel; gateway: SimulatedChannel } {
    const client = new SimulatedChannel(FRAME_BYTES_MAX, ofClient);
    const gateway = new SimulatedChannel(UNPROVED_FRAME_BYTES_MAX, ofGateway);
    client.#other = gateway;
    gateway.#other = client;
    return { client, gateway };
  }

  /** Loses the frames that are under way, and closes each end whose page still runs. */
  cut(): void {
    for (const end of [this, this.#other]) {
      end.#isCut = true;
      end.#environment.after(0, () => end.close());
    }
  }

  protected write(chunk: Uint8Array): void {
    this.#other.#arrive(end => end.received(chunk));
  }

  protected release(): void {
    this.#other.#arrive(end => end.ended());
  }

  #arrive(step: (end: SimulatedChannel) => void): void {
    this.#environment.after(LATENCY_MS, () => {
      if (!this.#isCut) step(this);
    });
  }
}
