import { Tabring, type JoinOptions } from '../../../../src/index.ts';
import { RingOutbox } from '../../../../src/services/collections/elements/outbox.ts';
import { outbox } from '../../../../src/services/collections/index.ts';
import { rotaOf } from '../../../services/collections/rules/rota.ts';

/* A festival's rota with checks, and its outbox. */

async function openRota(options: JoinOptions, { isOld = false }): Promise<void> {
  const ring = await Tabring.join(options);
  const told: string[] = [];
  ring.on('outdated', ({ version }) => told.push(version));
  const rota = rotaOf(ring, { isOld, offline: true });
  document.body.append(Object.assign(new RingOutbox(), { ring }));
  await Promise.all([rota.shifts.localRows(), rota.signups.localRows()]);
  Object.assign(window, { ...rota, ring, told, box: outbox(ring) });
}

Object.assign(window, { openRota });
