import { parseArgs } from 'node:util';
import {
  connectionOf,
  FLAG,
  NETWORK_OPTIONS,
  NETWORK_USAGE,
  parsing,
  SECRET_USAGE,
} from '../arguments.ts';
import { pause } from '../bounded.ts';
import { CommandError } from '../exit.ts';
import type { Health } from '../page/health.ts';
import { CONTINUE_TIMEOUT_MS } from '../page/report.ts';
import { describeStatus, statusOf } from '../status/status.ts';
import { confirmByName, printable } from '../terminal.ts';
import { withGuest, type CallTool } from '../tool-tab.ts';
import { browserOf, type Subcommand } from './subcommand.ts';

const LOOK_MS = 500;

const RISKS = `Continuing for good declares that the missing peers will not return. What may be lost:
  - writes that only the missing peers have, which may be the latest ones, or parts of a transaction;
  - files that only they kept.
Queue messages and alarms may run again. No store is discarded. If the missing peers do return, their new keys are
added; where they have changed an existing key, the conflict is reported and this network's value stays.`;

const NO_COPY = `Some keys have no reachable copy: THEY WILL BE ABSENT. Open the application in the members' browsers first,
or restore a backup instead.`;

export const continueForGood: Subcommand = {
  usage: `tabring-member continue --network NAME [--signaling URL] [--yes]

Ends the wait for peers that will never return, as continueWithout({ forGood: true }) does. It first says what may be
lost. The running always-on peer then copies all data that it can reach into a new lineage.
${NETWORK_USAGE}
  --yes                 does not ask for the network's name again
${SECRET_USAGE}`,

  async run(args, context) {
    const { values } = parsing(() =>
      parseArgs({ args, options: { ...NETWORK_OPTIONS, yes: FLAG } }),
    );
    const connection = parsing(() => connectionOf(values));
    const { network } = connection;
    const browser = await browserOf(context, values['browser-flag']);
    await withGuest(connection, browser, async call => {
      const before = await call('health');
      const status = statusOf(network, before);
      console.log(describeStatus(status).join('\n'));
      if (status.state === 'available') {
        return console.log('Nothing waits, so nothing was changed.');
      }
      const [peer] = before.alwaysOn;
      if (peer === undefined) {
        const text =
          'No always-on peer is running. Start one, with a new data folder if its disk is lost.';
        throw new CommandError('unreachable', text);
      }
      console.log(`\n${RISKS}`);
      if (before.diskCount === 0 || before.hasUnknownKeys) console.log(NO_COPY);
      if (!values.yes) await confirmByName(network, context.signal);
      await call('askToContinue', peer, before.lineage);
      const after = await untilAvailable(
        call,
        { network, lineage: before.lineage },
        context.signal,
      );
      console.log(
        after.lineage === before.lineage
          ? 'The missing peers have returned, so nothing was changed.'
          : `The network continues in the lineage ${after.lineage}. Make a backup now.`,
      );
    });
  },
};

/** The guest follows the always-on peer out of `lineage` by itself. */
async function untilAvailable(
  call: CallTool,
  { network, lineage }: { readonly network: string; readonly lineage: string },
  signal: AbortSignal,
): Promise<Health> {
  for (const untilMs = performance.now() + CONTINUE_TIMEOUT_MS; performance.now() < untilMs;) {
    const health = await call('health').catch((error: unknown) => {
      if (error instanceof CommandError && error.kind === 'unreachable') return null; // It is restarting.
      throw error;
    });
    if (health && statusOf(network, health).state === 'available') return health;

    const failure = health && (await call('continueFailure', health.alwaysOn, lineage));
    if (failure) {
      throw new CommandError(
        'blocked',
        `The always-on peer could not continue: ${printable(failure)}`,
      );
    }
    await pause(LOOK_MS, signal);
  }
  throw new CommandError(
    'blocked',
    "The network has not continued in time: see the always-on peer's log.",
  );
}
