import { once } from 'node:events';
import Tracker from 'bittorrent-tracker/server';

/** WebTorrent's own tracker, for web sockets on this machine alone. */
export async function serve() {
  const tracker = new Tracker({ udp: false, http: false, ws: true, stats: false });
  tracker.listen(0, '127.0.0.1');
  await once(tracker, 'listening');
  return {
    address: `ws://127.0.0.1:${tracker.http.address().port}`,
    close: () => new Promise(resolve => tracker.close(resolve)),
  };
}
