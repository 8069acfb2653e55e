import { guarded } from '../../../kit/listeners.ts';
import type { Tabring } from '../../../index.ts';
import { checks, StreamError } from '../errors.ts';
import { checkUpload } from './check-input.ts';
import { keyOf, parseClaim } from './claim.ts';
import type { StreamViewer, ViewerOptions } from './contract.ts';
import { RingNetwork } from './ring-network.ts';
import { ViewerNode } from './viewer-node.ts';

export const UPLOAD_KBPS = 2_200;

/** Joins the tree of the name's current source, and of each later one. Throws `invalid-argument`. */
export function openViewer(ring: Tabring, name: string, options: ViewerOptions): StreamViewer {
  const key = keyOf(name);
  const uploadKbps = checkUpload(options.uploadKbps ?? UPLOAD_KBPS);
  const network = new RingNetwork(ring);
  const onFrame = guarded(ring.environment, options.onFrame);
  const onChange = guarded(ring.environment, options.onChange);
  const node = new ViewerNode(network, { uploadKbps, onFrame, onChange });
  const stopObserving = ring.observe(key, value => {
    const claim = parseClaim(value);
    if (claim) node.follow(claim);
  });
  const stop = (): void => {
    stopObserving();
    network.stop();
    node.close(false);
  };
  network.start(node, stop);
  const text = `cannot connect to the source of the stream ${JSON.stringify(name)} or to its relays`;
  const unreachable = new StreamError('unreachable', text);
  return {
    get state() {
      return node.state;
    },
    get waitingFor() {
      return node.waitingFor;
    },
    get error() {
      return node.state === 'unreachable' ? unreachable : null;
    },
    get tracks() {
      return node.tracks;
    },
    get stats() {
      return node.stats;
    },
    sourceNow: () => node.sourceNow(),
    setUpload: kbps => node.setUpload(checkUpload(kbps)),
    limitDownload: kbps => {
      network.downloadKbps = kbps === null ? null : checks.number('kbps', kbps, [10, 1_000_000]);
    },
    stop,
  };
}
