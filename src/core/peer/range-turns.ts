import { pushTo } from '../kernel/machine.ts';
import { WHOLE } from '../replication/content/sort-key.ts';
import type { ReadRange } from '../replication/locks/plan.ts';
import type { KeeperPorts } from '../replication/replica-parts.ts';
import type { TurnClient } from '../transaction/turns/turn-client.ts';

/** No transaction of a page has this name. */
const TURN_NAME = 'crowd checker';

/** Lets the checker of a crowd take a turn, as a transaction would that has read these ranges and conflicted. */
export function turnsOnRanges(
  client: () => TurnClient | undefined,
): NonNullable<KeeperPorts['turns']> {
  return {
    take(ranges, waitMs, onDone) {
      const turns = client();
      if (!turns) return onDone();

      // Nothing was read, so there is no digest. It would only decide whether the grant lists the range as changed.
      const byPartition = new Map<string, ReadRange[]>();
      for (const { partition, range } of ranges) {
        pushTo(byPartition, partition, { ...range, content: '' });
      }
      // A claim has room for only so many ranges, so the whole partition takes the place of several.
      const items = Array.from(byPartition, ([key, read]) => ({
        key,
        base: 0,
        value: undefined,
        ranges: read.length === 1 ? read : [{ ...WHOLE, content: '' }],
      }));
      turns.take({ name: TURN_NAME, items, tookMs: 0 }, waitMs, onDone);
    },
    end: () => client()?.end(TURN_NAME),
  };
}
