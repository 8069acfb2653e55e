import { parseArgs } from 'node:util';
import {
  connectionOf,
  FLAG,
  NETWORK_OPTIONS,
  NETWORK_USAGE,
  parsing,
  SECRET_USAGE,
} from '../arguments.ts';
import { CommandError } from '../exit.ts';
import { describeRollback } from '../status/status.ts';
import { confirmByName, printable } from '../terminal.ts';
import { withGuest } from '../tool-tab.ts';
import { browserOf, type Subcommand } from './subcommand.ts';

export const resolve: Subcommand = {
  usage: `tabring-member resolve --network NAME [--signaling URL] [--yes]

Removes the reports of a rollback, so that the health route answers 200 again. It brings no writes back, and the
members' browsers keep their copies.
${NETWORK_USAGE}
  --yes                 does not ask for the network's name again
${SECRET_USAGE}`,

  async run(args, context) {
    const options = { ...NETWORK_OPTIONS, yes: FLAG };
    const { values } = parsing(() => parseArgs({ args, options }));
    const connection = parsing(() => connectionOf(values));
    const browser = await browserOf(context, values['browser-flag']);
    await withGuest(connection, browser, async call => {
      const { rollbacks } = await call('health');
      if (!rollbacks) throw new CommandError('blocked', 'Keys are blocked. Nothing was changed.');
      if (rollbacks.length === 0) return console.log('No rollback is reported.');
      for (const rollback of rollbacks) console.log(printable(describeRollback(rollback)));
      if (!values.yes) await confirmByName(connection.network, context.signal);
      await call(
        'resolve',
        rollbacks.map(({ peer }) => peer),
      );
      console.log('Resolved.');
    });
  },
};
