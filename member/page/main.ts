import { Tabring, type JoinOptions } from '../../src/index.ts';
import { CONTROL_NAME, type Control } from './report.ts';

/** The exports of a module given with `--module`. */
type ApplicationModule = {
  readonly options?: Partial<JoinOptions>;
  readonly default?: (ring: Tabring) => unknown;
};

const control = Reflect.get(window, CONTROL_NAME) as Control;

/** The host script completes the options, and repeats the join until it succeeds. */
async function run(): Promise<void> {
  const { network, module: url } = control;
  const application = (
    url === null ? {} : await import(/* @vite-ignore */ url)
  ) as ApplicationModule;
  const { options, default: start } = application;
  if (url !== null && typeof start !== 'function' && (start !== undefined || !options)) {
    throw new Error(
      'it must export a default function, which is called with the ring, or `options`',
    );
  }
  const ring = await Tabring.join({ ...options, network });
  // A failure of the application's code is logged, and does not take the replicas away.
  Promise.resolve(ring).then(start).catch(reportError);
}

run().catch((error: unknown) => {
  control.report({ type: 'ended', text: `the module cannot be used: ${String(error)}` });
});
