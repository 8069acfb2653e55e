import { spawn } from 'node:child_process';
import { existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import express, { type Express, type Response } from 'express';
import type { Connect, Plugin } from 'vite';
import { ROOT } from '../root.ts';

export const MANUAL_PATH = '/manual/';

/** The page asks again after this long. */
const REFRESH_SECONDS = 2;
/** The end of a failed build's output is shown. */
const OUTPUT_CHARS_MAX = 4_000;

const BUILDING = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="refresh" content="${REFRESH_SECONDS}">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>The manual is being built</title>
<main style="font-family: system-ui; max-width: 36rem; margin: 4rem auto; padding: 1rem">
<h1>The manual is being built</h1>
<p>This takes about a minute, and the first time it installs the site's generator. This page shows the manual when it
is ready. Meanwhile, the same text is in the folder <code>docs</code>.</p>
</main>`;

/**
 * Serves the site in `folder`. If there is none, the first request has `script` build it. That script takes the folder
 * to write as its argument.
 */
export function manualSite(folder: string, script: string): Express {
  let isBuilding = false;
  let failure: string | null = null;
  const onMissing = (response: Response): void => {
    response.status(503).set('cache-control', 'no-store');
    if (failure !== null) {
      const text = `The manual could not be built. Reload this page to try again, or read the folder docs.\n\n${failure}`;
      failure = null;
      return void response.status(500).type('text').send(text);
    }
    response.set('retry-after', String(REFRESH_SECONDS)).send(BUILDING);
    if (isBuilding) return;
    isBuilding = true;
    void buildSite(folder, script)
      .catch((error: unknown) => (failure = (error as Error).message))
      .finally(() => (isBuilding = false));
  };
  return express()
    .use((_, response, next) =>
      existsSync(join(folder, '404.html')) ? next() : onMissing(response),
    )
    .use(express.static(folder))
    .use((_, response) => response.status(404).sendFile('404.html', { root: folder }));
}

/** The site gets its name only when it is whole, so that no request sees half of it. */
async function buildSite(folder: string, script: string): Promise<void> {
  const unfinished = `${folder}.unfinished`;
  const child = spawn(process.execPath, [script, unfinished], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on(
      'data',
      (chunk: Buffer) => (output = (output + String(chunk)).slice(-OUTPUT_CHARS_MAX)),
    );
  }
  const stop = (): void => void child.kill();
  process.once('exit', stop);
  const code = await new Promise((resolve, reject) => {
    child.once('close', resolve).once('error', reject);
  }).finally(() => process.off('exit', stop));
  if (code !== 0) throw new Error(output);
  rmSync(folder, { recursive: true, force: true });
  renameSync(unfinished, folder);
}

function serveManual({ middlewares }: { readonly middlewares: Connect.Server }): void {
  const site = manualSite(join(ROOT, 'dist/manual'), join(ROOT, 'scripts/manual/build.js'));
  middlewares.use(MANUAL_PATH, site);
}

/** Serves the documentation site. The demo starts without waiting for it. */
export const WITH_MANUAL: Plugin = {
  name: 'tabring:manual',
  configureServer: serveManual,
  configurePreviewServer: serveManual,
};
