import { named } from '../../scripts/arguments.ts';
import { inLabs, type Part } from '../lab.ts';
import { table, type Row } from '../table.ts';
import { AUDIENCES, measureAudience } from './audience.ts';
import { measureLoss, measureLowBitrate, measureSlowLine } from './bad-lines.ts';
import { measureFaults } from './faults.ts';
import { measureLongRun } from './long-run.ts';
import { measureSourceLoad } from './source-load.ts';
import { PAGE, Studio } from './studio.ts';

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

const DEFAULT_PARTS = ['six', 'source', 'faults', 'loss', 'slow-line'];

/** Measures live streams in real browsers. Linux only. Returns a Markdown table. */
export async function measure(names: readonly string[] = DEFAULT_PARTS): Promise<string> {
  const parts = names.map((name): Part => {
    const part = named('PART', PARTS, name);
    return async function* (lab) {
      yield* part(await Studio.open(lab));
    };
  });
  const rows = await inLabs([PAGE], parts, { signaling: ['--grace-ms', '0'] });
  return table(['Figure', 'Measured', 'Target'], rows);
}
