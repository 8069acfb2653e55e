import { join } from 'node:path';
import {
  SignalingProcess,
  type SignalingProcessOptions,
} from '../src/testing/signaling-process.ts';
import { ROOT } from './root.ts';

export type { SignalingProcess };

/** Starts the signaling server from its sources, or from `script`: a build of them, which starts faster. */
export function startSignalingProcess({
  script,
  ...options
}: Omit<SignalingProcessOptions, 'command'> & {
  readonly script?: string | undefined;
}): Promise<SignalingProcess> {
  const command =
    script === undefined ? ['--import', 'tsx', join(ROOT, 'signaling/cli.ts')] : [script];
  return SignalingProcess.start({ ...options, command, cwd: ROOT });
}
