import { join } from 'node:path';
import {
  SignalingProcess,
  type SignalingProcessOptions,
} from '../src/testing/signaling-process.ts';
import { Log } from './lab/log.ts';
import { ROOT } from './root.ts';

export type { SignalingProcess };

/** Starts the signaling server from its sources, or from `script`: a build of them, which starts faster. */
export async function startSignalingProcess({
  script,
  log = new Log('the signaling server'),
  ...options
}: Omit<SignalingProcessOptions, 'command'> & {
  readonly script?: string | undefined;
  /** Gets the server's output. */
  readonly log?: Log;
}): Promise<SignalingProcess> {
  const command =
    script === undefined ? ['--import', 'tsx', join(ROOT, 'signaling/cli.ts')] : [script];
  const onLine = (line: string): void => {
    log.note(line);
    options.onLine?.(line);
  };
  const server = await SignalingProcess.start({ ...options, command, cwd: ROOT, onLine });
  void server.ended.then(how => log.end(`ended with ${how}`));
  return server;
}
