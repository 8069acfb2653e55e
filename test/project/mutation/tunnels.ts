import { mutantsOf, type Area } from './mutant.ts';

/** Links through the signaling server. */
export const tunnelsArea: Area = {
  name: 'tunnels',
  tests: [
    'test/runtime/tunnel/tunnel-port.test.ts',
    'test/runtime/link-choice.test.ts',
    'test/core/peer/tunnels.test.ts',
  ],
  mutants: mutantsOf({
    'src/runtime/tunnel/cipher.ts': {
      'tunnel-counts-no-nonces': {
        source: `count++`,
        replacement: `count`,
        why: 'The server can drop, repeat and reorder frames unnoticed.',
      },
      'tunnel-has-one-key': {
        source: `ofCalled = keys.subarray(KEY_BYTES)`,
        replacement: `ofCalled = keys.subarray(0, KEY_BYTES)`,
        why: 'Both directions use each nonce, and a page accepts its own frames.',
      },
    },
    'src/runtime/link/framed-link.ts': {
      'tunnel-ignores-credit': {
        source: `isFree && !this.#port.isCongested`,
        replacement: `isFree`,
        why: 'Votes and goodbyes wait behind bulk data.',
      },
    },
    'src/runtime/link-choice.ts': {
      'tunnel-closes-the-silent-link': {
        source: `return { replaced: [], probed: known };`,
        replacement: `return { replaced: [known] };`,
        why: 'A short silence costs the direct link.',
      },
    },
    'src/core/peer/peer.ts': {
      'tunnel-for-good': {
        source: `if (input.kind === 'tunnel') this.relays.onTunnel(input.peer);`,
        replacement: ``,
        why: 'A link stays at the server although a direct one has become possible.',
      },
    },
  }),
};
