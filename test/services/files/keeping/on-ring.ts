import {
  FilesError,
  MemoryDisk,
  MemoryVolume,
  openFiles,
  type Files,
} from '../../../../src/services/files/index.ts';
import { TabringError, type PeerId, type Role, type Tabring } from '../../../../src/index.ts';
import { degreeOf } from '../../../support/degree.ts';
import { EPOCH_MS, Storm, type StormReport } from '../../../support/storm.ts';
import { FORKING, NETWORK } from '../../../support/world.ts';
import { bytesOf, isSame, sample } from '../world.ts';

const TIMING = {
  pollMs: 2_000,
  absentMs: 4_000,
  lostMs: 40_000,
  addedMs: 5_000,
  releasedMs: 5_000,
  collectMs: 4_000,
  auditMs: 10_000,
  scrubMs: 10_000,
};

/** Long enough to notice an absence, and to repair after it. */
const SPREAD_MS = 25_000;

/** Long enough for a freed file without a pin to be deleted. */
const GARBAGE_MS = 45_000;

interface Person {
  readonly volume: MemoryVolume;
  readonly disk: MemoryDisk;
  readonly files: Files;
}

/**
 * Goal: the model of `month.ts` hides nothing. Method: `openFiles` runs on the simulated ring, with the real swarm and
 * periods of seconds. Two networks are founded apart; one drops a file that the other has pinned, and they merge. Then
 * keepers leave for good, are absent, reload or rot, each fault after the one before has been repaired, while one clock
 * is wrong and pins race the collection.
 * At the end every pinned file is read and has its copies, and every other one is deleted.
 */
export async function runOnRing(seed: number): Promise<StormReport> {
  const options = { slotCount: 16, hasCodec: true, network: NETWORK, hasManyFounders: true };
  const storm = new Storm(seed, {
    ...options,
    degree: degreeOf(seed),
    join: FORKING,
    epochMs: EPOCH_MS,
  });
  const keepers = new Keepers(storm);
  await storm.phase(() => keepers.run(), 600_000);
  return storm.result(keepers.counts);
}

class Keepers {
  readonly counts: Record<string, number> = {};
  readonly #storm: Storm;
  readonly #contents = new Map<string, Uint8Array>();
  readonly #pinned = new Set<string>();
  /** A pin of these files ended without a known outcome. */
  readonly #doubtful = new Set<string>();
  readonly #people: Person[] = [];
  #serial = 1;
  /** The tabs of the older network, while the younger one must not meet them. */
  #cutOff: PeerId[] | null = null;

  constructor(storm: Storm) {
    this.#storm = storm;
  }

  async run(): Promise<void> {
    const user = await this.#mergeTwoNetworks();
    this.#storm.startWrongClocks({ everyMs: 15_000 });
    for (let round = 0; round < 3; round++) {
      await this.#storm.sim.sleep(SPREAD_MS);
      const racing = [this.#racePin(user), this.#racePin(user), this.#racePin(user)];
      await this.#storm.sim.sleep(3_000);
      await this.#fault(
        round === 0 ? ['departures'] : ['departures', 'absences', 'reloads', 'flippedBits'],
      );
      await Promise.all(racing);
    }
    this.#storm.mend();
    const [first] = this.#pinned;
    await user.unpin(first!, 'row');
    this.#pinned.delete(first!);
    await this.#storm.sim.sleep(GARBAGE_MS);
    for (const id of this.#contents.keys()) await this.#check(user, id);
  }

  /** Resolves to the files of a peer that stays and offers no space. */
  async #mergeTwoNetworks(): Promise<Files> {
    const { sim } = this.#storm;
    const { files: user } = await this.#open(await this.#join('always-on'), { space: 0 });
    await this.#arrive();
    await this.#arrive();
    const disputed = sample(5_000, 100);
    const id = await this.#add(this.#people[0]!.files, disputed);
    await this.#pin(user, await this.#add(user, sample(300_000, 101)));
    this.#cutOff = [user, ...this.#people.map(({ files }) => files)].map(({ ring }) => ring.id);
    const { files: founder } = await this.#open(await this.#join('always-on'), { space: 0 });
    await this.#arrive();
    await this.#arrive();
    await this.#pin(founder, await this.#add(founder, disputed));
    await this.#pin(founder, await this.#add(founder, sample(1_000, 102)));
    await sim.sleep(SPREAD_MS);
    const status = await user.status(id).catch((error: FilesError) => error.code);
    if (status === 'gone') this.#count('droppedApart');
    const { id: young } = founder.ring.lineage;
    this.#cutOff = null;
    sim.heal();
    await founder.ring.merge(user.ring.snapshot().self!);
    while (!(await user.ring.lineage.hasMerged(young))) await sim.sleep(1_000);
    if (young !== user.ring.lineage.id) this.#count('merges');
    return user;
  }

  async #fault(kinds: readonly string[]): Promise<void> {
    const { sim } = this.#storm;
    const kind = sim.random.pick(kinds);
    const person = sim.random.pick(this.#people);
    const { volume, disk, files } = person;
    this.#count(kind);
    if (kind === 'flippedBits') return void volume.damage(volume.files()[0]?.id ?? '', 0);
    sim.crash(files.ring);
    disk.close();
    this.#people.splice(this.#people.indexOf(person), 1);
    if (kind === 'departures') return this.#arrive();
    if (kind === 'absences') await sim.sleep(SPREAD_MS);
    this.#people.push(await this.#open(await sim.reload(files.ring), { volume }));
  }

  /** Adds a file, and pins it at about the time of its drop. */
  async #racePin(user: Files): Promise<void> {
    const { sim } = this.#storm;
    const id = await this.#add(user, sample(3_000, this.#serial++));
    await sim.sleep(sim.random.between(8_000, 22_000));
    try {
      await this.#pin(user, id);
      this.#count('latePins');
    } catch (error) {
      if (error instanceof FilesError && error.code === 'gone') this.#count('refusedPins');
      else if (error instanceof TabringError) this.#doubtful.add(id);
      else throw error;
    }
  }

  async #check(user: Files, id: string): Promise<void> {
    if (this.#doubtful.has(id)) return this.#count('doubtfulPins');
    const content = this.#contents.get(id)!;
    const state = await user.status(id).then(
      status => status.state,
      (error: FilesError) => error.code,
    );
    const copies = this.#people
      .map(({ volume }) => volume.file(id))
      .filter(file => file?.retention === 'kept');
    if (!this.#pinned.has(id)) {
      if (state === 'gone' && copies.length === 0) return this.#count('deleted');
      return this.#storm.report(`${id} has no pin, but is ${state} on ${copies.length} disks`);
    }
    const isWhole = isSame(await bytesOf(user.read(id)), content);
    const wholeCount = copies.filter(file => file?.missing === 0).length;
    if (isWhole && state === 'kept' && wholeCount >= 3) {
      return this.#count('survivors');
    }
    this.#storm.report(`${id} has a pin, but is ${state} on ${wholeCount} disks`);
  }

  async #add(files: Files, content: Uint8Array<ArrayBuffer>): Promise<string> {
    const { id } = await files.add(content, { elsewhere: files.space === 0 });
    await files.free([id]); // It now lasts for `addedMs`, unless it gets a pin.
    this.#contents.set(id, content);
    return id;
  }

  async #pin(files: Files, id: string): Promise<void> {
    await files.pin(id, 'row');
    this.#pinned.add(id);
  }

  async #arrive(): Promise<void> {
    this.#people.push(await this.#open(await this.#join('member')));
  }

  #join(role: Role): Promise<Tabring> {
    const joining = this.#storm.join({ role });
    // The simulation would put the new tab on a random side.
    if (this.#cutOff) this.#storm.sim.partition([this.#cutOff]);
    return joining;
  }

  async #open(
    ring: Tabring,
    options: { space?: number; volume?: MemoryVolume } = {},
  ): Promise<Person> {
    const { environment } = ring;
    const { space = 1e9, volume = new MemoryVolume({ environment, isDurable: true }) } = options;
    const disk = new MemoryDisk(volume);
    return { volume, disk, files: await openFiles(ring, { disk, space, timing: TIMING }) };
  }

  #count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }
}
