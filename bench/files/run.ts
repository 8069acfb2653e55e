import { withLab } from '../../scripts/lab/lab.ts';
import { PAGE as PIPES_PAGE } from '../pipes/tabs.ts';
import { largeFile } from './large-file.ts';
import { rates, startWebTorrent, TORRENT_PAGES } from './rates.ts';
import type { Row } from './row.ts';
import { sixReaders } from './six-readers.ts';
import { MIB, withPages } from './tabs.ts';

/** A part that is left out is not measured. */
export type Parts = {
  readonly rates?: { readonly size: number; readonly roundCount: number };
  readonly largeFile?: { readonly largeBytes: number; readonly killedBytes: number };
  readonly sharedBytes?: number;
};

const FULL: Parts = {
  rates: { size: 256 * MIB, roundCount: 3 },
  largeFile: { largeBytes: 1_024 * MIB, killedBytes: 128 * MIB },
  sharedBytes: 12 * MIB,
};

const tableOf = (rows: readonly Row[]): string =>
  rows.map(row => `| ${row.join(' | ')} |`).join('\n');

/** Measures files between real browsers. Resolves to a Markdown table. */
export function measure(parts: Parts = FULL): Promise<string> {
  return withPages([PIPES_PAGE], async folder => {
    const { rates: compared, largeFile: sizes, sharedBytes } = parts;
    const options = { folder, signaling: true, pages: TORRENT_PAGES };
    const rows: Row[] = [
      ['files', 'result', 'target'],
      ['---', '---', '---'],
    ];
    const add = (measured: readonly Row[]): void => {
      rows.push(...measured);
      console.error(tableOf(measured)); // Progress: the parts take minutes.
    };
    if (compared) {
      const server = await startWebTorrent(folder);
      try {
        const tracker = server.address;
        add(await withLab(options, lab => rates(lab, { ...compared, tracker })));
      } finally {
        await server.close();
      }
    }
    if (sizes) add(await withLab(options, lab => largeFile(lab, sizes)));
    if (sharedBytes) add(await withLab(options, lab => sixReaders(lab, sharedBytes)));
    return tableOf(rows);
  });
}
