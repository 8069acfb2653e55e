import { named } from '../../scripts/arguments.ts';
import type { Lab, Tab } from '../../scripts/lab/lab.ts';
import { inLabs } from '../lab.ts';
import { table, type Row } from '../table.ts';
import { openBrowser, openFilesIn, untilSettled } from './browsers.ts';
import { fetchInCrowd, publicResource } from './crowd.ts';
import { withOrigin } from './origin.ts';

const PAGE = '/bench/playback/page.html';
const FILM = { seconds: 120, height: 360, kbps: 3000 };
const ROUNDS = 3;
const CROWD = { browserCount: 8, urlCount: 50, patiencesMs: [300, 300, 2_000] };

const inMs = (times: readonly number[]): string => `${times.map(Math.round).join(', ')} ms`;

/** Adds a new film. Resolves to its id. */
function addFilm(tab: Tab): Promise<string> {
  return tab.evaluate(async options => {
    const film = await window.playback.makeFilm(options);
    return (await window.servedFiles.add(film)).id;
  }, FILM);
}

/** The times until the film plays, and until it has reached a place that is not buffered. */
function startAndSeek(viewer: Tab, url: string): Promise<number[]> {
  return viewer.evaluate(async source => {
    const { player } = window.playback;
    const times = [await player.start(source), await player.seek(player.video.duration * 0.75)];
    player.stop();
    return times;
  }, url);
}

const urlOf = (viewer: Tab, id: string): Promise<string> =>
  viewer.evaluate(file => window.servedFiles.url(file, { type: 'video/mp4' }), id);

/** Opens browsers with profiles on disk. The first one gets the service worker. */
async function openViewerAndHolders(lab: Lab, holderCount: number): Promise<Tab[]> {
  const tabs: Tab[] = [];
  for (let i = 0; i <= holderCount; i++) {
    tabs.push(await (await lab.launch({ profile: true })).openTab(PAGE));
    await openFilesIn(lab, tabs[i]!, { copies: 1, space: 0 });
  }
  await untilSettled(tabs);
  await tabs[0]!.evaluate(() => window.playback.registerFileWorker('/tabring-worker.js'));
  return tabs;
}

async function* measureFilm(lab: Lab): AsyncGenerator<Row> {
  const [viewer, holder] = (await openViewerAndHolders(lab, 1)) as [Tab, Tab];
  const base64 = await holder.evaluate(async options => {
    const reader = new FileReader();
    reader.readAsDataURL(await window.playback.makeFilm(options));
    await new Promise(resolve => (reader.onload = resolve));
    return String(reader.result).split(',')[1]!;
  }, FILM);
  const film = { body: Buffer.from(base64, 'base64'), headers: { 'content-type': 'video/mp4' } };
  const [local, ring]: [number[][], number[][]] = [[], []];
  await withOrigin(
    () => film,
    async origin => {
      await startAndSeek(viewer, `${origin.url}to-start-the-decoder`);
      for (let round = 0; round < ROUNDS; round++) {
        const url = await urlOf(viewer, await addFilm(holder));
        local.push(await startAndSeek(viewer, `${origin.url}${round}`));
        ring.push(await startAndSeek(viewer, url));
      }
    },
  );
  const size = `${Math.round(film.body.length / 1e6)} MB`;
  for (const [i, what] of [`Start of a film of ${size}`, 'Seek'].entries()) {
    const [ours, theirs] = [ring, local].map(rounds => inMs(rounds.map(times => times[i]!)));
    yield [what, `${ours}; local HTTP server: ${theirs}`, 'at most 1 s more'];
  }
}

/** Two holders with slow uplinks, so that the viewer has little in reserve when the one that added the film dies. */
async function* measureDeath(lab: Lab): AsyncGenerator<Row> {
  const [viewer, holder, second] = (await openViewerAndHolders(lab, 2)) as [Tab, Tab, Tab];
  const id = await addFilm(holder);
  const size = await second.evaluate(async file => (await window.servedFiles.blob(file)).size, id);
  const uploadKbps = Math.round((1.5 * size * 8) / FILM.seconds / 1000);
  for (const tab of [holder, second]) {
    await tab.evaluate(limit => window.servedFiles.ring.configure(limit), { uploadKbps });
  }
  await viewer.evaluate(url => window.playback.player.start(url), await urlOf(viewer, id));
  const playUntil = (seconds: number): Promise<unknown> =>
    viewer.waitFor(at => window.playback.player.video.currentTime > at, {
      arg: seconds,
      timeoutMs: 60_000,
    });
  await playUntil(3);
  const fetched = await viewer.evaluate(() => {
    const { player } = window.playback;
    player.stalls = 0;
    return player.video.buffered.end(0);
  });
  await holder.kill();
  await playUntil(fetched + 12);
  const stalls = await viewer.evaluate(() => window.playback.player.stalls);
  const figure = 'Stalls when one of two holders is killed; each may send 1.5 × the bit rate';
  yield [figure, `${stalls}, played 12 s beyond the buffer`, '0'];
}

async function* measureCache(lab: Lab): AsyncGenerator<Row> {
  const browser = await lab.launch();
  const tabs: Tab[] = [];
  while (tabs.length < CROWD.browserCount) tabs.push(await openBrowser(lab, browser, PAGE));
  await untilSettled(tabs);
  yield* await withOrigin(publicResource, async origin => {
    const rows: Row[] = [];
    for (const [round, patienceMs] of CROWD.patiencesMs.entries()) {
      for (const tab of tabs) {
        await tab.evaluate(
          options => {
            void window.cachedFetch?.close();
            window.cachedFetch = window.playback.webCache(window.servedFiles, options);
          },
          { prefixes: [origin.url], patienceMs },
        );
      }
      const paths = Array.from({ length: CROWD.urlCount }, (_, i) => `/${round}/${i}`);
      const { requestsPerUrl, tookMs } = await fetchInCrowd(tabs, origin, paths);
      const figure = `Origin requests for each URL; ${tabs.length} browsers, ${paths.length} URLs at once, patience ${patienceMs} ms`;
      rows.push([figure, `${requestsPerUrl.toFixed(2)}, in ${inMs([tookMs])}`, 'at most 1.2']);
    }
    return rows;
  });
}

const PARTS = { film: measureFilm, death: measureDeath, cache: measureCache };

/** Measures playback and the web cache in real browsers. Returns a Markdown table. */
export async function measure(names: readonly string[] = Object.keys(PARTS)): Promise<string> {
  const parts = names.map(name => named('PART', PARTS, name));
  const rows = await inLabs([PAGE], parts, { signaling: ['--grace-ms', '0'] });
  return table(['Figure', 'Measured', 'Target'], rows);
}
