import { Tabring } from '../../src/index.ts';
import { openFiles } from '../../src/services/files/index.ts';

/** The fragment is the address of the server, unless a test network replaces that. */
async function open() {
  const beganMs = performance.now();
  const ring = await Tabring.join({
    network: location.search,
    secret: 'the secret of this benchmark',
    signaling: location.hash.slice(1) || '/signaling',
  });
  return { ring, joinMs: performance.now() - beganMs, files: () => openFiles(ring) };
}

declare global {
  interface Window {
    club: ReturnType<typeof open>;
  }
}

window.club = open();
