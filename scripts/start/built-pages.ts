import { cachedBuild } from '../build/cached-build.ts';
import { buildDemo } from '../build/demo.ts';
import { MANUAL_PATH } from './manual.ts';

/** Tells the pages where the signaling server is: see `demo/frame/address.ts`. */
const SIGNALING_VARIABLE = 'VITE_SIGNALING';

/** Has the pages ask for a signaling server at this path of theirs; null: at none. They also link to the manual. */
export function tellPages(signalingPath: string | null): void {
  process.env['VITE_MANUAL'] = MANUAL_PATH;
  if (signalingPath === null) delete process.env[SIGNALING_VARIABLE];
  else process.env[SIGNALING_VARIABLE] = signalingPath;
}

/** The folder with the demo's pages, built if need be. */
export function builtPages(signalingPath: string | null): Promise<string> {
  tellPages(signalingPath);
  return cachedBuild({
    name: 'demo',
    sources: ['index.html', 'demo'],
    variant: signalingPath ?? 'none',
    build: buildDemo,
  });
}
