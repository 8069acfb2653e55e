import { Tabring } from '../../src/index.ts';
import { openFiles } from '../../src/services/files/index.ts';

/** The test network replaces the address of the server. */
async function open() {
  const beganMs = performance.now();
  const ring = await Tabring.join({
    network: location.search,
    secret: 'the secret of this benchmark',
    signaling: '/signaling',
  });
  return { ring, joinMs: performance.now() - beganMs, files: () => openFiles(ring) };
}

declare global {
  interface Window {
    club: ReturnType<typeof open>;
  }
}

window.club = open();
