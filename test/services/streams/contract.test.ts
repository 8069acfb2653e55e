import { readTree } from '../../../src/services/streams/index.ts';
import { openSource } from '../../../src/services/streams/tree/open-source.ts';
import { openViewer } from '../../../src/services/streams/tree/open-viewer.ts';
import { describeService } from '../../support/conformance/service-rules.ts';

/* `publish` and `watch` add WebCodecs to a source and a viewer. media/streams.page.test.ts holds them to the rules. */

describeService('the tree of a stream', {
  // The viewer stays in the background. Its slow line makes it wait on a timer.
  open: ({ ring }) => (openViewer(ring, 'talk', { onFrame() {} }).limitDownload(10), {}),
  holdsNothing: 'a broadcast and a player hold the source and the viewer',
  hook: 'usePlayer',
  async write(_, { ring }) {
    if (await readTree(ring, 'talk')) return;
    const source = await openSource(ring, 'talk');
    const config = { codec: 'vp8', width: 64, height: 64 };
    source.pushVideo({ captureMs: 0, layer: 0, config, data: new Uint8Array(20_000) });
  },
  read: async (_, { ring }) => (await readTree(ring, 'talk'))?.id,
  storesNothing: 'a stream ends with its tab',
  calls: (_, { ring }) => ({ readTree: wait => readTree(ring, 'talk', wait) }),
  immediate: [],
  misuse: (_, { ring }) => readTree(ring, 'talk', { nodesMax: 0 }),
});
