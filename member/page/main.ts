import type { Files, FilesOptions } from '../../src/services/files/index.ts';
import { Tabring, type JoinOptions } from '../../src/index.ts';
import { inspect } from './inspect.ts';
import { CONTROL_NAME, type Control } from './report.ts';
import { backupTool, serveTool } from './serve-tool.ts';

/** The exports of a module given with `--module`. */
type ApplicationModule = {
  readonly options?: Partial<JoinOptions>;
  readonly filesOptions?: FilesOptions;
  readonly default?: (ring: Tabring, files: Files | undefined) => unknown;
};

/** A default export that has not failed within this time counts as started: it may never return. */
const START_MS = 10_000;

const control = Reflect.get(window, CONTROL_NAME) as Control;

/** The host script completes the options, and repeats the join until it succeeds. */
async function run(): Promise<void> {
  const { network, space, module: url } = control;
  const application = (
    url === null ? {} : await import(/* @vite-ignore */ url)
  ) as ApplicationModule;
  const { options, filesOptions, default: start } = application;
  if (
    url !== null &&
    typeof start !== 'function' &&
    (start !== undefined || !(options ?? filesOptions))
  ) {
    throw new Error(
      'it must export a default function, which is called with the ring, or `options`',
    );
  }
  const ring = await Tabring.join({ ...options, network });
  const files = space === undefined ? undefined : keepFiles(ring, { ...filesOptions, space });
  serveTool(backupTool(() => ring));
  const timer = setTimeout(() => control.report({ type: 'started' }), START_MS);
  try {
    const opened = await files;
    await start?.(ring, opened);
    control.report({ type: 'started' });
  } catch (error) {
    // The tab keeps serving its replicas until the command opens it again.
    control.report({ type: 'startFailed', text: inspect(error) });
  } finally {
    clearTimeout(timer);
  }
}

async function keepFiles(ring: Tabring, options: FilesOptions): Promise<Files> {
  const { openFiles } = await import('../../src/services/files/index.ts');
  const files = await openFiles(ring, options);
  if (files.space === 0) throw new Error('--space: this browser cannot store files on disk');
  const text = `keeps up to ${files.space / 1e9} GB of files on disk ${files.diskId}`;
  control.report({ type: 'note', text });
  return files;
}

run().catch((error: unknown) => {
  control.report({ type: 'ended', text: `the module cannot be used: ${String(error)}` });
});
