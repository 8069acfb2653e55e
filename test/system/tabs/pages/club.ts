import { Tabring, type JoinOptions } from '../../../../src/index.ts';
import { RingHistory } from '../../../../src/services/collections/elements/ring-history/index.ts';
import { history } from '../../../../src/services/collections/history/index.ts';
import { collection, importFile, outbox } from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';

/* A club's page: events with a photo, their sign-ups, and the history of both. */

async function openClub(options: JoinOptions, author: string): Promise<void> {
  const ring = await Tabring.join(options);
  const events = collection(ring, 'events', { files: ['photo'], offline: true });
  const signups = collection(ring, 'signups', {
    references: { event: { to: events, onDelete: 'cascade' } },
    offline: true,
  });
  const log = history(ring, { of: [events, signups], author });
  const main = document.body.appendChild(document.createElement('main'));
  main.append(Object.assign(new RingHistory(), { history: log }));
  Object.assign(window, {
    ring,
    events,
    signups,
    log,
    importFile,
    box: outbox(ring),
    files: await openFiles(ring),
  });
}

Object.assign(window, { openClub });
