import { parseArgs } from 'node:util';
import {
  connectionOf,
  FLAG,
  NETWORK_OPTIONS,
  NETWORK_USAGE,
  parsing,
  SECRET_USAGE,
} from '../arguments.ts';
import { CommandError, EXIT } from '../exit.ts';
import { describeStatus, statusOf } from '../status/status.ts';
import { withGuest } from '../tool-tab.ts';
import { browserOf, type Subcommand } from './subcommand.ts';

export const status: Subcommand = {
  usage: `tabring-member status --network NAME [--signaling URL] [--json]

Joins as a guest, and says whether every key is available, which peers are missing, how many disks hold the data,
and when the last backup was made.
${NETWORK_USAGE}
  --json                prints one JSON object
${SECRET_USAGE}
Exit code: 0 if every key is available, ${EXIT.blocked} if keys are blocked, ${EXIT.unreachable} if no peer can be reached.`,

  async run(args, context) {
    const { values } = parsing(() =>
      parseArgs({ args, options: { ...NETWORK_OPTIONS, json: FLAG } }),
    );
    const connection = parsing(() => connectionOf(values));
    const { network } = connection;
    const browser = await browserOf(context, values['browser-flag']);
    const health = await withGuest(connection, browser, call => call('health')).catch(
      (error: unknown) => {
        const isUnreachable = error instanceof CommandError && error.kind === 'unreachable';
        if (isUnreachable && values.json) console.log(JSON.stringify(statusOf(network, null)));
        throw error;
      },
    );
    const found = statusOf(network, health && { ...health, load: undefined }); // The guest's own load says nothing.
    console.log(values.json ? JSON.stringify(found) : describeStatus(found).join('\n'));
    if (!found.isAvailable) process.exitCode = EXIT.blocked;
  },
};
