import { parseArgs } from 'node:util';
import { fileArgument, parsing } from '../arguments.ts';
import { EXIT } from '../exit.ts';
import {
  checkComplete,
  describeSnapshot,
  IDENTITY_OPTION,
  IDENTITY_USAGE,
  SnapshotFile,
} from '../snapshots/snapshot-file.ts';
import { printable } from '../terminal.ts';
import type { Subcommand } from './subcommand.ts';

export const verify: Subcommand = {
  usage: `tabring-member verify FILE [--identity FILE]

Reads a whole snapshot, checks it, and says what it contains. Needs no network and no browser.
${IDENTITY_USAGE}
Exit code: 0 whole; ${EXIT.incomplete} whole, but without some data or pinned files; ${EXIT.disk} unreadable; ${EXIT.badFile} refused.`,

  async run(args, { signal }) {
    const { values, positionals } = parsing(() =>
      parseArgs({ args, options: IDENTITY_OPTION, allowPositionals: true }),
    );
    const file = await SnapshotFile.open(
      parsing(() => fileArgument(positionals)),
      values.identity,
    );
    const summary = await file.verify(signal);
    console.log(`${file.path}: ${describeSnapshot(summary)}`);
    console.log(printable(`lineage ${summary.lineage}, written by tabring ${summary.release}`));
    if (summary.continues) console.log(printable(`it continues ${summary.continues.join(', ')}`));
    checkComplete(summary);
  },
};
