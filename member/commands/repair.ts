import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { dataFolderOf, FLAG, networkOf, parsing, TEXT, TEXTS } from '../arguments.ts';
import { Browser } from '../browser.ts';
import { PROFILE } from '../data-folder.ts';
import { CommandError, EXIT, onDisk } from '../exit.ts';
import { clearStaleLock } from '../profile-lock.ts';
import { ORIGIN } from '../site.ts';
import { repairFolder } from '../store/repair.ts';
import { readNotes, writeNotes } from '../store/store-notes.ts';
import { confirmByName } from '../terminal.ts';
import { browserOf, type Subcommand } from './subcommand.ts';

const OPTIONS = { network: TEXT, data: TEXT, yes: FLAG, 'browser-flag': TEXTS } as const;

export const repair: Subcommand = {
  usage: `tabring-member repair --network NAME [--data FOLDER] [--yes]

Mends the data folder of a peer that refuses to start. It corrects flipped bits, and asks before it discards writes.
Each file is copied before it is changed.
  --network NAME        the network name that the peer runs with
  --data FOLDER         its folder (default member-data/NAME in this folder)
  --yes                 does not ask before it discards writes
  --browser-flag=FLAG   an extra flag for the browser; may be repeated
Exit code: 0 if the peer can start, ${EXIT.badFile} if the damage cannot be repaired, ${EXIT.refused} if a loss was not confirmed.`,

  async run(args, context) {
    const { values } = parsing(() => parseArgs({ args, options: OPTIONS }));
    const network = parsing(() => networkOf(values));
    const data = parsing(() => dataFolderOf(values, context.installation.home));
    if (!existsSync(join(data, PROFILE))) {
      throw new CommandError('disk', `${data} is not the data folder of a peer.`);
    }
    const { executable, flags } = await browserOf(context, values['browser-flag']);
    const notes = readNotes(data); // The browser overwrites the version in the folder.
    await clearStaleLock(data, console.log);
    // It opens no page, and only holds the folder's lock.
    const browser = await Browser.launch({ executable, flags, data, origin: ORIGIN });
    try {
      const confirmLoss = (): Promise<void> =>
        values.yes ? Promise.resolve() : confirmByName(network, context.signal);
      const saved = await onDisk('Cannot repair the data folder', async () => {
        await writeNotes(data, notes);
        return repairFolder(data, { report: console.log, confirmLoss });
      });
      console.log(
        saved === null
          ? 'No damage was found, so nothing was changed.'
          : `Repaired. The original files are in ${saved}. Start the peer, and make a backup.`,
      );
    } finally {
      await browser.close();
    }
  },
};
