import { Tabring, type JoinOptions } from '../../../../src/index.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { publish } from '../../../../src/services/views/index.ts';

/* A member's page of a club, which publishes its games without their fees. */

async function openClub(options: JoinOptions): Promise<void> {
  const ring = await Tabring.join(options);
  const games = collection(ring, 'games', { files: ['photo'], offline: true });
  const shown = publish(ring, 'public', async tx => {
    const rows = await games.in(tx).where({}).all();
    return { games: rows.map(({ id, title, photo = null }) => ({ id, title, photo })) };
  });
  Object.assign(window, { ring, games, shown, box: outbox(ring), files: await openFiles(ring) });
}

Object.assign(window, { openClub });
