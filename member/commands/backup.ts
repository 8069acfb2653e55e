import { statSync } from 'node:fs';
import { parseArgs } from 'node:util';
import {
  connectionOf,
  FLAG,
  NETWORK_OPTIONS,
  NETWORK_USAGE,
  parsing,
  SECRET_USAGE,
  TEXT,
  TEXTS,
} from '../arguments.ts';
import { EXIT } from '../exit.ts';
import { encrypterOf } from '../snapshots/age.ts';
import { checkComplete, describeSnapshot } from '../snapshots/snapshot-file.ts';
import { takeBackup } from '../snapshots/take-backup.ts';
import { printable, sizeText, withProgress } from '../terminal.ts';
import { withGuest } from '../tool-tab.ts';
import { browserOf, type Subcommand } from './subcommand.ts';

const OPTIONS = { ...NETWORK_OPTIONS, out: TEXT, files: FLAG, recipient: TEXTS } as const;

export const backup: Subcommand = {
  usage: `tabring-member backup --network NAME [--signaling URL] --out FILE [--files] [--recipient KEY]

Joins as a guest, and writes a snapshot of the whole network while it keeps working.
${NETWORK_USAGE}
  --out FILE            the snapshot; an existing file is replaced when the new one is complete
  --files               includes the pinned files
  --recipient KEY       encrypts it for this public key of age; may be repeated
${SECRET_USAGE}
Exit code: 0 written; ${EXIT.incomplete} written without some data or files; ${EXIT.unreachable} no peer is reachable; ${EXIT.blocked} keys are blocked; ${EXIT.busy} the network is
busy; ${EXIT.disk} the file cannot be written; ${EXIT.failed} another failure.`,

  async run(args, context) {
    const { values } = parsing(() => parseArgs({ args, options: OPTIONS }));
    const request = parsing(() => ({
      connection: connectionOf(values),
      path: outOf(values.out),
      hasFiles: values.files === true,
      encrypter: encrypterOf(values.recipient),
    }));
    const browser = await browserOf(context, values['browser-flag']);
    const { path, summary } = await withProgress(show => {
      show('joining');
      return takeBackup({
        ...request,
        withPage: work => withGuest(request.connection, browser, work),
        onProgress: ({ phase, share, bytes }) =>
          show(`${phase}: ${Math.floor(100 * (share ?? 0))} %, ${sizeText(bytes)}`),
        warn: line => console.error(printable(line)),
      });
    });
    console.log(`${path}: ${describeSnapshot(summary)}`);
    checkComplete(summary);
  },
};

/** The rename would fail for a folder, and would replace a device. */
function outOf(path: string | undefined): string {
  if (!path) throw new Error('--out is required');
  if (statSync(path, { throwIfNoEntry: false })?.isFile() ?? true) return path;
  throw new Error(`--out must be a regular file, and ${path} is not`);
}
