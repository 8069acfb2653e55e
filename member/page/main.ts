import type { Files, FilesOptions } from '../../src/services/files/index.ts';
import { Tabring, type JoinOptions } from '../../src/index.ts';
import { CONTROL_NAME, type Control } from './report.ts';

/** The exports of a module given with `--module`. */
type ApplicationModule = {
  readonly options?: Partial<JoinOptions>;
  readonly filesOptions?: FilesOptions;
  readonly default?: (ring: Tabring, files: Files | undefined) => unknown;
};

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
  // A failure of the files or of the application's code is logged, and does not take the replicas away.
  Promise.resolve(files)
    .then(opened => start?.(ring, opened))
    .catch(reportError);
}

async function keepFiles(ring: Tabring, options: FilesOptions): Promise<Files> {
  const { openFiles } = await import('../../src/services/files/index.ts');
  const files = await openFiles(ring, options);
  const text =
    files.space > 0
      ? `keeps up to ${files.space / 1e9} GB of files on disk ${files.diskId}`
      : 'keeps no files: this browser cannot store them on disk';
  control.report({ type: 'note', text });
  return files;
}

run().catch((error: unknown) => {
  control.report({ type: 'ended', text: `the module cannot be used: ${String(error)}` });
});
