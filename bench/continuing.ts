import { encode } from '../src/core/kernel/codec.ts';
import { encodeMessage } from '../src/core/peer/protocol.ts';
import { isKeyTrail } from '../src/core/replication/lineage/changes/bases.ts';
import { kindOf } from '../src/core/replication/lineage/changes/key-kinds.ts';
import { RESERVED_KEY_PREFIX } from '../src/core/replication/lineage/lineage-tag.ts';
import type { JoinOptions, Tabring } from '../src/index.ts';
import { collection } from '../src/services/collections/index.ts';
import { Simulation, type SimulatedPeer } from '../src/simulation/index.ts';

const DAY_MS = 86_400_000;
const PEOPLE = ['ann', 'bob', 'cem'];
const REPORTED_DAYS = new Set([30, 90, 180, 365]);
const TASK_COUNT = 50;
const ROW_COUNT = 20_000;

const tasksOf = (ring: Tabring) => collection(ring, 'tasks', { onError: () => {} });
const newTasks = (count: number) =>
  Array.from({ length: count }, (_, id) => ({ id, title: `task ${id}`.padEnd(60, '.') }));
const kB = (bytes: number): string => `${Math.round(bytes / 1_000).toLocaleString('en')} kB`;

/** The bytes of a store's items: all, the receipts, and the notes about lineages that have ended. */
function sizesOf({ store }: SimulatedPeer): { all: number; receipts: number; notes: number } {
  const sizes = { all: 0, receipts: 0, notes: 0 };
  for (const { key, value } of store.rows('items')) {
    const bytes = encode(value).length;
    const isNote = /^(lineage|stays)\//.test(key.slice(RESERVED_KEY_PREFIX.length));
    sizes.all += bytes;
    if (isKeyTrail(key) || kindOf(key, new Map()).type === 'trail') sizes.receipts += bytes;
    else if (isNote || key.includes('tabring/deliveries')) sizes.notes += bytes;
  }
  return sizes;
}

/** Three people each come for a minute on six days of ten, mostly alone. They edit three tasks and add to a counter. */
function year(): Promise<string[]> {
  const sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false, epochMs: 1.8e12 });
  const random = sim.random.fork();
  const options: JoinOptions = {
    network: 'year',
    onMajorityLoss: 'continue',
    continueAfterMs: 2_000,
    onMerge: ({ mine, theirs, base }) =>
      base === undefined ? undefined : Number(theirs) + Number(mine) - Number(base),
  };
  const rings = new Map<string, Tabring>();
  const counts = { visits: 0, blocked: 0, likes: 0, unsure: 0 };
  /** Since the last row of the table: the most stores that a page has run, and the sizes of the largest. */
  let most = { stores: 0, all: 0, receipts: 0, notes: 0 };
  const arrive = async (who: string): Promise<Tabring> => {
    const known = rings.get(who);
    const ring = await (known ? sim.reload(known) : sim.join(options, { browser: who }));
    rings.set(who, ring);
    return ring;
  };
  const visit = async (who: string, day: number): Promise<void> => {
    await sim.sleep(random.between(0, 600_000));
    const ring = await arrive(who);
    const tasks = tasksOf(ring);
    await sim.sleep(15_000);
    const [like, ...edits] = await Promise.allSettled([
      ring.transaction(async tx => tx.put('likes', Number(await tx.get('likes')) + 1)),
      ...[0, 1, 2].map(() => tasks.update(random.below(TASK_COUNT), { [who]: day })),
    ]);
    counts.visits += 1;
    counts.blocked += Number([like, ...edits].some(one => one?.status === 'rejected'));
    counts[like?.status === 'fulfilled' ? 'likes' : 'unsure'] += 1;
    await sim.sleep(45_000);
    const stores = sim.livePeers.filter(({ profile }) => profile.browser === who).map(sizesOf);
    const largest = [most, ...stores].reduce((a, b) => (b.all > a.all ? b : a));
    most = { ...largest, stores: Math.max(most.stores, stores.length) };
    sim[random.next() < 0.5 ? 'crash' : 'close'](ring);
  };
  const story = async (): Promise<string[]> => {
    for (const who of PEOPLE) await arrive(who);
    await sim.sleep(10_000);
    const [first] = rings.values() as unknown as [Tabring];
    await Promise.all([first.put('likes', 0), tasksOf(first).insertAll(newTasks(TASK_COUNT))]);
    for (const ring of rings.values()) sim.crash(ring);
    const rows = [
      '| until day | visits | could not write | most stores of a browser | largest store | its receipts | its notes of lineages |',
      '|---|---|---|---|---|---|---|',
    ];
    for (let day = 1; day <= 365; day++) {
      await sim.sleep(DAY_MS);
      await Promise.all(PEOPLE.filter(() => random.next() < 0.6).map(who => visit(who, day)));
      if (!REPORTED_DAYS.has(day)) continue;
      const sizes = [most.all, most.receipts, most.notes].map(kB);
      rows.push(`| ${[day, counts.visits, counts.blocked, most.stores, ...sizes].join(' | ')} |`);
      most = { stores: 0, all: 0, receipts: 0, notes: 0 };
    }
    for (const who of PEOPLE) await arrive(who);
    await sim.sleep(180_000);
    const likes = Number(await rings.get('ann')?.get('likes'));
    if (likes >= counts.likes && likes <= counts.likes + counts.unsure) return rows;
    throw new Error(`the counter is ${likes} after ${counts.likes} confirmed additions`);
  };
  return sim.drive(story, { withinMs: 400 * DAY_MS });
}

/** The bytes that the two networks exchange when one has changed ten rows of many. */
function reunionBytes(): Promise<number> {
  const sim = new Simulation({ seed: 1, hasCodec: false });
  const story = async (): Promise<number> => {
    const rings: Tabring[] = [];
    const options = { network: 'rows', mayContinue: true };
    for (const browser of PEOPLE) rings.push(await sim.join(options, { browser }));
    const [ann, , cem] = rings as [Tabring, Tabring, Tabring];
    await sim.sleep(10_000);
    await tasksOf(ann).insertAll(newTasks(ROW_COUNT));
    await sim.sleep(5_000);
    for (const ring of rings) sim.crash(ring);
    const alone = await sim.reload(cem);
    while (!alone.missing?.canContinue) await sim.sleep(500);
    await alone.continueWithout();
    const ids = Array.from({ length: 10 }, (_, at) => (at * ROW_COUNT) / 10);
    for (const id of ids) await tasksOf(alone).update(id, { isDone: true });
    let bytes = 0;
    sim.onSend.push((_, message) => {
      if (message.type.startsWith('lineage.')) bytes += encodeMessage(message).length;
    });
    const back = await sim.reload(ann);
    while (alone.lineage.isContinuation) await sim.sleep(500);
    await tasksOf(back).ready();
    const found = await Promise.all(ids.map(id => tasksOf(back).get(id)));
    if (!found.every(row => row?.['isDone'])) throw new Error('the reunion has lost a change');
    return bytes;
  };
  return sim.drive(story, { withinMs: 600_000 });
}

/** What a group stores after a year of continuing, and what one reunion sends. */
export async function measure(): Promise<string> {
  const sent = `The reunion of ten changes among 20,000 rows sends ${kB(await reunionBytes())} between the two networks.`;
  return [...(await year()), '', sent].join('\n');
}
