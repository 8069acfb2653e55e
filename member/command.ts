import { randomUUID } from 'node:crypto';
import { whenParentEnds } from './parent.ts';
import { checkToken } from '../signaling/marks.ts';
import {
  startSignaling,
  type SignalingOptions,
  type SignalingServer,
} from '../signaling/server.ts';
import { closedNetwork } from '../src/runtime/closed-network.ts';
import { DataFolder } from './data-folder.ts';
import { Member, messageOf } from './member.ts';
import {
  DEFAULT_SIGNALING,
  parseOptions,
  USAGE,
  UsageError,
  type CommandOptions,
} from './options.ts';
import { Site } from './site.ts';

/** What differs between the installed package and a clone of the repository. */
export interface Installation {
  /** The folder that holds `member-data` by default. */
  readonly home: string;
  /** Resolves to the folder with the built files of `page/`. */
  pageFolder(): Promise<string>;
  /** Resolves to the path of the browser. */
  findChromium(): Promise<string>;
}

/** Runs the command with the arguments of this process, and sets its exit code. */
export async function runCommand(installation: Installation): Promise<void> {
  try {
    const options = parseOptions(process.argv.slice(2), installation.home);
    if (options === null) console.log(USAGE);
    else await run(options, installation);
  } catch (error) {
    const isUsage = error instanceof UsageError;
    console.error(isUsage ? `${error.message}\n\n${USAGE}` : messageOf(error));
    process.exitCode = isUsage ? 2 : 1;
  }
}

async function run(options: CommandOptions, installation: Installation): Promise<void> {
  const { network, tabCount, data, degree, space, application } = options;
  const stopRequested = whenAskedToStop();
  const secret = process.env['TABRING_SECRET'] || undefined;
  const signalingToken = tokenOf(options);
  const folder = new DataFolder(data);
  // The name marks the network before the browser runs. The token does so if the application has the secret.
  const name = secret === undefined ? network : (await closedNetwork(network, secret)).network;
  // An application's page may have an earlier release, which cannot found a marked network.
  const isFoundingPage = folder.mayFound && application !== null && application.type !== 'module';
  const server =
    options.serve &&
    (await serve({
      ...options.serve,
      alwaysOn: isFoundingPage ? [] : [name],
      operatorToken: signalingToken,
      marksFile: folder.marksFile,
    }));
  try {
    const signaling = options.signaling ?? server?.url;
    const shown = signaling ?? `${application ? "the application's, or " : ''}${DEFAULT_SIGNALING}`;
    console.log(`tabring member of the network "${network}"`);
    console.log(`  tabs: ${tabCount}; signaling server: ${shown}\n  data: ${data}`);
    const [executable, pageFolder] = await Promise.all([
      installation.findChromium(),
      installation.pageFolder(),
    ]);
    const settings = { network, signaling, defaultSignaling: DEFAULT_SIGNALING, secret, degree };
    const site = new Site(pageFolder, application, { ...settings, signalingToken, space });
    const member = await Member.start({
      ...options,
      folder,
      site,
      executable,
      report: console.log,
    });
    console.log('  press Ctrl+C to stop');
    await stopRequested;
    console.log('shutting down');
    await member.stop();
  } finally {
    await server?.close();
  }
  console.log('ended');
}

/** The operator's token; otherwise a random one for the command's own signaling server. */
function tokenOf(options: CommandOptions): string | undefined {
  const given = process.env['TABRING_SIGNALING_TOKEN'];
  if (given) return checkToken(given);
  return options.serve ? randomUUID() : undefined;
}

/** Further signals are ignored: npm repeats Ctrl+C, and stopping is bounded. */
function whenAskedToStop(): Promise<void> {
  return new Promise(resolve => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => resolve());
    // npm and npx do not pass every signal on. Any other parent, such as a start script, may end.
    if (process.env['npm_command'] !== undefined) whenParentEnds(resolve);
  });
}

async function serve(options: SignalingOptions): Promise<SignalingServer> {
  try {
    const server = await startSignaling({ ...options, onError: console.error });
    console.log(`tabring signaling server: ${server.url}`);
    return server;
  } catch (cause) {
    throw new Error(`--serve-signaling: the server failed to start: ${messageOf(cause)}`, {
      cause,
    });
  }
}
