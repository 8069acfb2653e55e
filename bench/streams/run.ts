import { pathToFileURL } from 'node:url';
import { withLab } from '../../scripts/lab/lab.ts';
import { withBuilt } from '../with-built.ts';
import { AUDIENCES, measureAudience } from './audience.ts';
import { measureLoss, measureLowBitrate, measureSlowLine } from './bad-lines.ts';
import { measureFaults } from './faults.ts';
import { measureLongRun } from './long-run.ts';
import { measureSourceLoad } from './source-load.ts';
import { PAGE, Studio, type Row } from './studio.ts';

const PARTS = {
  six: studio => measureAudience(studio, AUDIENCES.six),
  twelve: studio => measureAudience(studio, AUDIENCES.twelve),
  source: measureSourceLoad,
  faults: measureFaults,
  loss: measureLoss,
  'slow-line': measureSlowLine,
  'low-bitrate': measureLowBitrate,
  'ten-minutes': measureLongRun,
} satisfies Record<string, (studio: Studio) => AsyncIterable<Row>>;

type Part = keyof typeof PARTS;

const DEFAULT_PARTS: readonly Part[] = ['six', 'source', 'faults', 'loss', 'slow-line'];

/** Measures live streams in real browsers. Linux only. Returns a Markdown table. */
export async function measure(parts: readonly Part[] = DEFAULT_PARTS): Promise<string> {
  const rows: Row[] = [
    ['Figure', 'Measured', 'Target'],
    ['---', '---', '---'],
  ];
  await withBuilt([PAGE], async folder => {
    for (const part of parts) {
      await withLab({ folder, signaling: ['--grace-ms', '0'] }, async lab => {
        for await (const row of PARTS[part](await Studio.open(lab))) {
          console.error(row.join(' | '));
          rows.push(row);
        }
      });
    }
  });
  return rows.map(row => `| ${row.join(' | ')} |`).join('\n');
}

// As a program it takes the names of parts.
if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const names = process.argv.slice(2);
  const unknown = names.find(name => !Object.hasOwn(PARTS, name));
  if (unknown) {
    throw new Error(`a part must be one of ${Object.keys(PARTS).join(', ')}, got ${unknown}`);
  }
  console.log(await measure(names.length > 0 ? (names as Part[]) : undefined));
}
