import { expect } from 'chai';
import { Tabring, type JoinOptions } from '../../src/index.ts';
import { expectCode } from '../support/errors.ts';

const SOURCE = `
  import { Tabring } from '${location.origin}/src/index.ts';
  onmessage = ({ data }) => Tabring.join(data).then(
    ring => postMessage(ring.status),
    error => postMessage(error.code ?? String(error)),
  );
`;

/** What joining comes to in a worker. */
async function joinInWorker(options: JoinOptions): Promise<unknown> {
  const url = URL.createObjectURL(new Blob([SOURCE], { type: 'text/javascript' }));
  const worker = new Worker(url, { type: 'module' });
  try {
    return await new Promise((resolve, reject) => {
      worker.onmessage = ({ data }) => resolve(data);
      worker.onerror = event => reject(new Error(event.message));
      worker.postMessage(options);
    });
  } finally {
    worker.terminate();
    URL.revokeObjectURL(url);
  }
}

describe('Tabring.join without WebRTC', () => {
  const network = `unsupported ${Date.now()}`;
  const original = globalThis.RTCPeerConnection;
  afterEach(() => void (globalThis.RTCPeerConnection = original));

  it('is refused in a worker, whose pages join all the same', async () => {
    expect(await joinInWorker({ network })).to.equal('unsupported');
    const ring = await Tabring.join({ network, store: 'memory' });
    expect(ring.status).to.equal('alone');
    await ring.leave();
  });

  it('is refused in a page that has neither a signaling server nor local links', async () => {
    Reflect.deleteProperty(globalThis, 'RTCPeerConnection');
    await expectCode(Tabring.join({ network, localLinks: 'never' }), 'unsupported');
    const iceServers = [{ urls: 'stun:127.0.0.1:9' }];
    const ring = await Tabring.join({ network, store: 'memory', iceServers });
    await ring.leave();
  });

  it('knows three ways to use local links', async () => {
    const localLinks = 'sometimes' as 'always';
    await expectCode(Tabring.join({ network, localLinks }), 'invalid-argument');
  });
});
