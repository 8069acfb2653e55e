import { withLab } from '../../scripts/lab/lab.ts';
import { PAGE as PIPES_PAGE } from '../pipes/tabs.ts';
import { table, tell, type Row } from '../table.ts';
import { largeFile } from './large-file.ts';
import { rates, startWebTorrent, TORRENT_PAGES } from './rates.ts';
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

/** Measures files between real browsers. Resolves to a Markdown table. */
export function measure(parts: Parts = FULL): Promise<string> {
  return withPages([PIPES_PAGE], async folder => {
    const { rates: compared, largeFile: sizes, sharedBytes } = parts;
    const options = { folder, signaling: true, pages: TORRENT_PAGES };
    const rows: Row[] = [];
    const add = (measured: readonly Row[]): void => {
      rows.push(...measured);
      for (const row of measured) tell(row.join(' | '));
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
    return table(['files', 'result', 'target'], rows);
  });
}
