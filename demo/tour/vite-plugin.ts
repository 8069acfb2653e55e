import { fileURLToPath } from 'node:url';
import { normalizePath, type Plugin } from 'vite';

const PEER_SCRIPT = normalizePath(fileURLToPath(new URL('./peer-script.ts', import.meta.url)));

/**
 * Makes the script of an added peer an entry of every build that contains it. Otherwise the bundler assumes that the
 * page's script has run before it, and may put shared code there. The iframe would then run the page's script too.
 */
export const PEER_SCRIPT_ENTRY: Plugin = {
  name: 'tabring:peer-script-entry',
  apply: 'build',
  transform: {
    filter: { id: /\/demo\/tour\/added-peer\.ts$/ },
    handler(): void {
      this.emitFile({ type: 'chunk', id: PEER_SCRIPT, preserveSignature: 'allow-extension' });
    },
  },
};
