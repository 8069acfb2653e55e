import { Tabring } from '../../src/index.ts';

/** The test network replaces the address of the server. */
async function open() {
  const ring = await Tabring.join({
    network: location.search,
    secret: 'the secret of this benchmark',
    signaling: '/signaling',
    vault: true,
  });
  return { ring };
}

declare global {
  interface Window {
    family: ReturnType<typeof open>;
  }
}

window.family = open();
