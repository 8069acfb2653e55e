import type { BrowserContext } from 'playwright-core';
import { KeyExchange, type Cipher } from '../../../../src/runtime/tunnel/cipher.ts';

/** A server that watches the tunnels of one browser, and may interfere with them. */
export class TunnelSpy {
  /** All that it has carried, in both directions. */
  readonly carried: Buffer[] = [];
  /** The frames that it has opened with swapped keys. */
  readCount = 0;
  /** Replaces the next sealed frame that the browser sends, once. */
  onNextFrame: ((frame: Buffer) => Buffer[]) | null = null;

  /** `swapsKeys`: it makes its own key exchange with both ends of each call, and seals their frames anew. */
  static async on(context: BrowserContext, { swapsKeys = false } = {}): Promise<TunnelSpy> {
    const spy = new TunnelSpy();
    await context.routeWebSocket(/\/tunnel\?/, page => {
      const server = page.connectToServer();
      const calls = new Map<number, { exchange: KeyExchange; caller: Cipher; called?: Cipher }>();
      const reseal = (frame: Buffer, from: 'caller' | 'called'): Buffer => {
        const call = calls.get(frame.readUInt32BE(0));
        const plain = call?.[from]?.open(frame.subarray(4));
        if (!plain) return frame;
        spy.readCount += 1;
        const sealed = call![from === 'caller' ? 'called' : 'caller']!.seal(plain);
        return Buffer.concat([frame.subarray(0, 4), sealed]);
      };
      const pass = (data: string | Buffer, from: 'caller' | 'called'): string | Buffer => {
        spy.carried.push(Buffer.from(data));
        if (typeof data !== 'string') return reseal(data, from);
        const frame = JSON.parse(data) as { type: string; id: number; key: string };
        if (swapsKeys && frame.type === 'call') {
          const exchange = new KeyExchange();
          calls.set(frame.id, { exchange, caller: exchange.finish(frame.key, 'called')! });
        }
        const call = calls.get(frame.id);
        if (!call || !frame.key) return data;
        if (frame.type === 'accept') call.called = call.exchange.finish(frame.key, 'caller')!;
        return JSON.stringify({ ...frame, key: call.exchange.key });
      };
      server.onMessage(data => page.send(pass(data, 'called')));
      page.onMessage(data => {
        const passed = pass(data, 'caller');
        const change = spy.onNextFrame;
        if (typeof passed === 'string' || !change) return server.send(passed);
        spy.onNextFrame = null;
        for (const frame of change(passed)) server.send(frame);
      });
    });
    return spy;
  }
}
