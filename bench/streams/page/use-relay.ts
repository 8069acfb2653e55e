/** Provided by `Line`: returns the port of the relay that leads to this address. */
declare function relayPortFor(address: string, port: number): Promise<number>;

const withoutCandidates = (sdp = ''): string => sdp.replaceAll(/^a=candidate:.*\r\n/gm, '');

/**
 * Leads all later WebRTC connections of this page through the benchmark's UDP relay. The page hides
 * its own candidates, so other tabs know it only by the packets that come from the relay.
 */
export function useRelay(): void {
  window.RTCPeerConnection = class extends RTCPeerConnection {
    constructor(config?: RTCConfiguration) {
      super(config);
      this.addEventListener('icecandidate', event => {
        if (event.candidate) event.stopImmediatePropagation();
      });
    }

    override get localDescription(): RTCSessionDescription | null {
      const own = super.localDescription;
      return own && new RTCSessionDescription({ type: own.type, sdp: withoutCandidates(own.sdp) });
    }

    override async setRemoteDescription({
      type,
      sdp = '',
    }: RTCSessionDescriptionInit): Promise<void> {
      await super.setRemoteDescription({ type, sdp: withoutCandidates(sdp) });
      for (const [candidate] of sdp.matchAll(/(?<=^a=)candidate:.*/gm)) {
        await this.addIceCandidate({ candidate, sdpMLineIndex: 0 });
      }
    }

    override async addIceCandidate(init?: RTCIceCandidateInit | null): Promise<void> {
      const fields = init?.candidate?.split(' ') ?? [];
      const [, , protocol, , address = '', port] = fields;
      if (protocol !== 'udp' || address.includes(':')) return;
      const candidate = fields.with(5, String(await relayPortFor(address, Number(port)))).join(' ');
      if (this.signalingState !== 'closed') {
        await super.addIceCandidate({ candidate, sdpMLineIndex: 0 });
      }
    }
  };
}
