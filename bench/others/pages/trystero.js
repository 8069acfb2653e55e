import { joinRoom } from 'trystero';
import { Arrivals, Participant } from './page.ts';

/** @type {import('./page.ts').Connect} */
async function connect(server, otherCount) {
  const config = {
    appId: 'tabring-bench',
    relayConfig: { urls: [server] },
    rtcConfig: { iceServers: [] },
  };
  const room = joinRoom(config, 'bench');
  const arrivals = new Arrivals();
  const action = room.makeAction('records');
  action.onMessage = records => {
    for (const [key] of records) arrivals.add(key);
  };
  await new Promise(resolve => {
    const look = () => {
      if (Object.keys(room.getPeers()).length >= otherCount) resolve();
    };
    room.onPeerJoin = look;
    look();
  });
  return {
    write: (key, value) => action.send([[key, value]]),
    writeAll: records => action.send(records),
    until: key => arrivals.until(key),
    leave: () => room.leave(),
  };
}

window.participant = new Participant(connect);
