import { join } from 'node:path';
import { createServer, type InlineConfig } from 'vite';
import { startSignalingProcess } from '../../../scripts/signaling-process.ts';

export interface ServedProject {
  /** `http://127.0.0.1:PORT/` */
  readonly url: string;
  close(): Promise<void>;
}

/** Starts Vite's server for development, without a watcher. */
export async function startVite(config: InlineConfig) {
  const server = { host: '127.0.0.1', port: 0, watch: null };
  const vite = await (await createServer({ ...config, server })).listen();
  return { vite, url: vite.resolvedUrls!.local[0]! };
}

/**
 * Serves an application as its developer does: by Vite for development, so that React's StrictMode mounts everything
 * twice, and with the signaling server that comes with the package.
 */
export async function serveProject(root: string): Promise<ServedProject> {
  const script = join(root, 'node_modules/tabring/dist/tabring-signaling.js');
  const signaling = await startSignalingProcess({ port: 0, host: '127.0.0.1', script });
  process.env['VITE_SIGNALING'] = signaling.url;
  const { vite, url } = await startVite({ root, configFile: false, logLevel: 'warn' });
  const close = async (): Promise<void> =>
    void (await Promise.all([signaling.stop(), vite.close()]));
  return { url, close };
}
