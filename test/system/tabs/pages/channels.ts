import type { Channel, Dialer } from '../../../../src/services/access/channels/channel.ts';
import { ringAcceptor } from '../../../../src/services/access/channels/ring-acceptor.ts';
import { webRtcDialer } from '../../../../src/services/access/channels/webrtc-dialer.ts';
import { webSocketDialer } from '../../../../src/services/access/channels/websocket-dialer.ts';
import { Probe, runChannelCase, scriptedGateway } from '../../../support/conformance/channel.ts';

/** A page that is a scripted gateway or its client, and joins no ring. */
const errors: string[] = [];
const onError = (error: unknown): void => void errors.push(String(error));
const probes: Probe[] = [];
let dialer: Dialer;

const dial = (): Promise<Channel> => dialer.dial(new AbortController().signal);

const channels = {
  errors: () => errors,
  stop: (): void => {},
  serve(signaling: string, address: string, name: string): void {
    const ring = { contactOptions: { signaling, iceServers: null } };
    channels.stop = ringAcceptor(ring, address, onError)(scriptedGateway(name));
  },
  useWebRtc(signaling: string, address: string): void {
    dialer = webRtcDialer({ signaling, address, onError });
  },
  useWebSocket(url: string): void {
    dialer = webSocketDialer({ url });
  },
  run: (name: string) => runChannelCase(name, dial),
  /** The name of the gateway that answers and the binding, or the error. The channel stays open. */
  async call(): Promise<{ name: string; binding?: string }> {
    try {
      const probe = new Probe(await dial());
      probes.push(probe);
      return await probe.ask('describe');
    } catch (error) {
      return { name: String(error) };
    }
  },
  untilClosed: () => probes.at(-1)!.rest(),
  askAgain: async () => (await probes.at(-1)!.ask('describe')).name,
};

export type ChannelsPage = typeof channels;

Object.assign(window, { channels });
