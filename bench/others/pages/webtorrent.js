import WebTorrent from 'webtorrent/dist/webtorrent.min.js';

// Peers are found by the given tracker alone, and connect without STUN.
const client = new WebTorrent({
  dht: false,
  lsd: false,
  utp: false,
  natUpnp: false,
  natPmp: false,
  webSeeds: false,
  tracker: { rtcConfig: { iceServers: [] } },
});

const next = (emitter, type) => new Promise(resolve => emitter.once(type, resolve));

window.torrents = {
  /** Seeds a made-up file, and resolves to its torrent once the tracker knows of it. */
  async seed({ size, seed, tracker }) {
    const words = new Int32Array(size / 4).map((_, i) => Math.imul(i + seed, 0x9e3779b1));
    const options = { announceList: [[tracker]], pieceLength: 256 * 1024 };
    const torrent = client.seed(new File([words], `file-${seed}`), options);
    await Promise.all([next(torrent, 'seed'), next(torrent, 'trackerAnnounce')]);
    return Array.from(torrent.torrentFile);
  },

  /** Resolves to the milliseconds from the connection with the seed to the last stored piece. */
  async timeFetch(file) {
    const torrent = client.add(new Uint8Array(file));
    await next(torrent, 'wire');
    const beganMs = performance.now();
    await next(torrent, 'done');
    return performance.now() - beganMs;
  },

  async clear() {
    for (const torrent of client.torrents.slice()) {
      await new Promise(resolve => torrent.destroy({ destroyStore: true }, resolve));
    }
  },
};
