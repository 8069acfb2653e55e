import type { Environment } from '../../../index.ts';
import { Deferred, unlessAborted } from '../../../kit/waiting.ts';
import {
  CollectionError,
  type CollectionErrorCode,
  type Failure,
} from '../../collections/remote/client-side.ts';
import type { Channel } from '../channels/channel.ts';
import { AccessError, Refusal, type AccessErrorCode } from '../errors.ts';
import {
  encodeFrame,
  parseGatewayFrame,
  PROTOCOL,
  type GatewayFrame,
  type Welcome,
} from '../protocol/frames.ts';
import { hashOf, sign, verify, type Transcript } from '../protocol/proof.ts';

/** A gateway closes a link that is silent for 30 s. */
const PONG_MS = 5_000;

export interface Credentials {
  readonly environment: Environment;
  readonly privateKey: CryptoKey;
  readonly deviceKey: Uint8Array<ArrayBuffer>;
  readonly version: number;
  address(): string;
}

export function errorOf({ name, code, message, limit }: Failure): Error {
  if (name === 'Refusal') return new Refusal(message);
  if (name === 'CollectionError') {
    return new CollectionError(code as CollectionErrorCode, message, { limit });
  }
  return new AccessError(code as AccessErrorCode, message);
}

/** A channel to what claims to be a gateway. No frame is passed on before the gateway has proved its key. */
export class GatewayLink {
  readonly channel: Channel;
  /** Resolves with the reason when the link has ended. */
  readonly ended: Deferred<Error> = new Deferred();
  heardMs: number;
  readonly #credentials: Credentials;
  #onFrame: (frame: GatewayFrame) => void = () => this.refuse();
  #isOver = false;
  /** When the next pong is due. None is sent during the handshake. */
  #pongDueMs = Infinity;

  constructor(channel: Channel, credentials: Credentials) {
    this.channel = channel;
    this.#credentials = credentials;
    this.heardMs = credentials.environment.now();
    channel.listen(
      bytes => {
        const frame = parseGatewayFrame(bytes);
        this.#hear();
        if (this.#isOver) return;
        if (!frame) this.refuse();
        else if (frame.type === 'bye') this.end(errorOf(frame.failure));
        else this.#onFrame(frame);
      },
      () => this.end(new AccessError('unreachable', 'the link to the gateway has closed')),
      () => this.#hear(),
    );
  }

  /** Runs the handshake. `onWelcome` returns the handler of all later frames. */
  async open(
    signal: AbortSignal,
    onWelcome: (welcome: Welcome) => (frame: GatewayFrame) => void,
  ): Promise<void> {
    const { environment, privateKey, deviceKey, version } = this.#credentials;
    const address = this.#credentials.address();
    const clientNonce = environment.randomBytes(new Uint8Array(32));
    this.channel.send(
      encodeFrame({
        type: 'hello',
        protocol: PROTOCOL,
        address,
        key: deviceKey,
        nonce: clientNonce,
      }),
    );
    const { key, nonce, signature } = await this.#expect('challenge', signal);
    const transcript: Transcript = {
      address,
      deviceKey,
      clientNonce,
      gatewayNonce: nonce,
      binding: this.channel.binding,
    };
    const [hash, isSigned] = await environment.external(
      Promise.all([hashOf(key), verify(key, signature, 'gateway', transcript)]),
    );
    if (hash !== address || !isSigned) {
      throw new AccessError(
        'invalid-proof',
        'the other end has not proved that it is a gateway of this address',
      );
    }
    const proof = await environment.external(sign(privateKey, 'client', transcript));
    this.channel.send(encodeFrame({ type: 'proof', signature: proof, version }));
    await this.#expect('welcome', signal, welcome => (this.#onFrame = onWelcome(welcome)));
    this.#pongDueMs = environment.now() + PONG_MS;
  }

  end(reason: Error): void {
    this.#isOver = true;
    this.ended.reach(reason);
    this.channel.close();
  }

  /** `take` is called at once, because the next frame may arrive before a promise is settled. */
  async #expect<Type extends GatewayFrame['type']>(
    type: Type,
    signal: AbortSignal,
    take?: (frame: Extract<GatewayFrame, { type: Type }>) => void,
  ): Promise<Extract<GatewayFrame, { type: Type }>> {
    const next = new Deferred<Extract<GatewayFrame, { type: Type }>>();
    this.#onFrame = frame => {
      if (frame.type !== type) return this.refuse();
      this.#onFrame = () => this.refuse();
      take?.(frame as Extract<GatewayFrame, { type: Type }>);
      next.reach(frame as Extract<GatewayFrame, { type: Type }>);
    };
    const result = await unlessAborted(
      Promise.race([next.reached, this.ended.reached]),
      signal,
      reason => reason,
    );
    if (result instanceof Error) throw result;
    return result;
  }

  /** Any data counts as a ping, because on a slow line the pings wait behind the rows. */
  #hear(): void {
    this.heardMs = this.#credentials.environment.now();
    if (this.heardMs < this.#pongDueMs) return;
    this.#pongDueMs = this.heardMs + PONG_MS;
    this.channel.send(encodeFrame({ type: 'pong' }));
  }

  refuse(): void {
    this.end(
      new AccessError(
        'unreachable',
        'the gateway has sent a frame that the protocol does not allow',
      ),
    );
  }
}
