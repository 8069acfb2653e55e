import { WebrtcProvider } from 'y-webrtc';
import * as Y from 'yjs';
import { Arrivals, Participant } from './page.ts';

/** Written by whoever is first, so that a document that has it has been synced. */
const FIRST = 'first';

/** @type {import('./page.ts').Connect} */
async function connect(server, otherCount) {
  const doc = new Y.Doc();
  const records = doc.getMap('records');
  const arrivals = new Arrivals();
  records.observe(({ keysChanged }) => {
    for (const key of keysChanged) arrivals.add(key);
  });
  const provider = new WebrtcProvider('bench', doc, {
    signaling: [server],
    peerOpts: { config: { iceServers: [] } },
  });
  if (otherCount === 0) records.set(FIRST, true);
  await arrivals.until(FIRST);
  return {
    async write(key, value) {
      records.set(key, value);
    },
    async writeAll(all) {
      doc.transact(() => {
        for (const [key, value] of all) records.set(key, value);
      });
    },
    until: key => arrivals.until(key),
    async leave() {
      provider.destroy();
    },
  };
}

window.participant = new Participant(connect);
