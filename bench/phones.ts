/* Simulated people whose phones lock and unlock while they play. Only people who look at their screens act. */
import type { JoinOptions, Tabring } from '../src/index.ts';
import { Random, Simulation, type LockOptions } from '../src/simulation/index.ts';
import { quantile, sum } from './quantile.ts';
import { table, tell } from './table.ts';

const VAULT = { vault: true, secret: 'the secret of this room' };

type Room = {
  readonly seed: number;
  readonly phoneCount: number;
  /** With a laptop, each phone writes its own answers. Otherwise all count up one value. */
  readonly hasLaptop?: boolean;
  readonly hasVault?: boolean;
  readonly lock: LockOptions;
  readonly minutes: number;
};

type Seen = {
  /** How long each move took; Infinity if the screen locked first. */
  readonly movesMs: number[];
  /** For each person who had missed a move: the time from unlocking until it was shown. */
  readonly catchUpsMs: number[];
  /** The moves begun while the last data was out of reach: all screens were locked, and the last one still is. */
  hopelessCount: number;
  /** The devices that cannot read the last move when all are unlocked. */
  stuckCount: number;
};

type Player = { readonly ring: Tabring; shown: number; onShown: (() => void) | null };

/** A Wi-Fi that isolates its clients. Each phone is looked at for 30 to 150 s, and then locked for 10 s to 5 min. */
export class Game {
  readonly sim: Simulation;
  readonly #room: Room;
  readonly #seen: Seen = { movesMs: [], catchUpsMs: [], hopelessCount: 0, stuckCount: 0 };
  readonly #locked = new Set<Player>();
  /** The phone that was locked after all others, until it is unlocked. */
  #lastLocked: Player | null = null;
  #latest = 0;

  constructor(room: Room) {
    this.#room = room;
    const network = { latency: { type: 'uniform', minMs: 20, maxMs: 40 } } as const;
    this.sim = new Simulation({ seed: room.seed, slotCount: 16, network, hasCodec: false });
  }

  play(): Promise<Seen> {
    return this.sim.drive(() => this.#play(), { withinMs: (this.#room.minutes + 10) * 60_000 });
  }

  async #play(): Promise<Seen> {
    const [{ sim }, { seed, phoneCount, hasLaptop = false, minutes }] = [this, this.#room];
    const players: Player[] = [];
    while (players.length < phoneCount + Number(hasLaptop)) {
      players.push(await this.#enter(players.length));
      await sim.sleep(500);
    }
    await sim.sleep(20_000);
    const [endMs, random] = [sim.nowMs + minutes * 60_000, new Random(seed)];
    await Promise.all(
      players.map((player, i) =>
        hasLaptop && i === 0 ? this.#ask(player, endMs) : this.#live(player, random.fork(), endMs),
      ),
    );
    await sim.sleep(15_000);
    const last = await Promise.allSettled(players.map(({ ring }) => ring.get<number>('state')));
    const isCurrent = (one: (typeof last)[number]): boolean =>
      one.status === 'fulfilled' && (one.value ?? 0) >= this.#latest;
    return { ...this.#seen, stuckCount: last.filter(one => !isCurrent(one)).length };
  }

  async #enter(index: number): Promise<Player> {
    const { hasLaptop, hasVault } = this.#room;
    const browser = `device ${index}`;
    const options: JoinOptions = { network: 'room', ...(hasVault && VAULT) };
    this.sim.blockWebRtc(browser);
    const ring = await this.sim.join(options, { browser, isPhone: !hasLaptop || index > 0 });
    const player: Player = { ring, shown: 0, onShown: null };
    const show = (value = 0): void => {
      player.shown = value;
      player.onShown?.();
    };
    ring.observe<number>('state', show, { onError() {} }); // An outage shows in the times.
    return player;
  }

  async #count({ ring }: Player): Promise<void> {
    const next = await ring.transaction(async tx => {
      const value = ((await tx.get<number>('state')) ?? 0) + 1;
      tx.put('state', value);
      return value;
    });
    this.#latest = Math.max(this.#latest, next);
  }

  /** The laptop sets a question every 20 s. */
  async #ask(laptop: Player, endMs: number): Promise<void> {
    while (this.sim.nowMs < endMs) await Promise.all([this.#count(laptop), this.sim.sleep(20_000)]);
  }

  async #live(player: Player, random: Random, endMs: number): Promise<void> {
    const { sim } = this;
    while (sim.nowMs < endMs) {
      const untilMs = Math.min(sim.nowMs + random.between(30_000, 150_000), endMs + 15_000);
      this.#timeCatchUp(player);
      let atMs = sim.nowMs + random.between(2_000, 6_000);
      for (; atMs < untilMs - 10_000; atMs += random.between(10_000, 30_000)) {
        await sim.sleep(atMs - sim.nowMs);
        void this.#move(player, untilMs);
      }
      await sim.sleep(untilMs - sim.nowMs);
      if (sim.nowMs >= endMs) return;
      player.onShown = null;
      sim.lock(player.ring, this.#room.lock);
      const deviceCount = this.#room.phoneCount + Number(this.#room.hasLaptop ?? false);
      if (this.#locked.add(player).size === deviceCount) this.#lastLocked ??= player;
      await sim.sleep(Math.min(10_000 * 30 ** random.next(), endMs + 15_000 - sim.nowMs));
      sim.unlock(player.ring);
      this.#locked.delete(player);
      if (this.#lastLocked === player) this.#lastLocked = null;
    }
  }

  #timeCatchUp(player: Player): void {
    const [sinceMs, missed, { catchUpsMs }] = [this.sim.nowMs, this.#latest, this.#seen];
    if (player.shown >= missed) return;
    const index = catchUpsMs.push(Infinity) - 1;
    player.onShown = () => {
      if (player.shown < missed) return;
      catchUpsMs[index] = this.sim.nowMs - sinceMs;
      player.onShown = null;
    };
  }

  /** A failed move is repeated until the screen locks. */
  async #move(player: Player, untilMs: number): Promise<void> {
    const [{ sim }, { movesMs }, { ring }] = [this, this.#seen, player];
    const [atMs, index] = [sim.nowMs, movesMs.push(Infinity) - 1];
    if (this.#lastLocked) this.#seen.hopelessCount += 1;
    while (sim.nowMs < untilMs) {
      const move = this.#room.hasLaptop ? ring.put(`answer/${index}`, 'b') : this.#count(player);
      const [{ status }] = await Promise.allSettled([move]);
      if (sim.nowMs > untilMs) return;
      if (status === 'fulfilled') return void (movesMs[index] = sim.nowMs - atMs);
      await sim.sleep(1_000);
    }
  }
}

/** Small rooms have few moves, so they are played more often. */
const ROOMS = [
  { name: 'A laptop and 30 phones', phoneCount: 30, hasLaptop: true, minutes: 2.5, seedCount: 1 },
  { name: '13 phones', phoneCount: 13, minutes: 10, seedCount: 1 },
  { name: '4 phones', phoneCount: 4, minutes: 10, seedCount: 4 },
  { name: '2 phones', phoneCount: 2, minutes: 10, seedCount: 4 },
];

type Setup = Pick<Room, 'lock' | 'hasVault'>;

const WITH_EVENT: Setup = { lock: { runsForMs: 1_000 } };
const SETUPS: Setup[] = [
  { lock: { hasEvent: false } },
  WITH_EVENT,
  { ...WITH_EVENT, hasVault: true },
];

export async function measure(): Promise<string> {
  const rows: string[][] = [];
  for (const { name, seedCount, ...room } of ROOMS) {
    const row = [name];
    for (const setup of SETUPS) {
      const all: Seen[] = [];
      for (let seed = 1; seed <= seedCount; seed++) {
        all.push(await new Game({ ...room, ...setup, seed }).play());
      }
      if (all.some(({ stuckCount }) => stuckCount > 0)) {
        throw new Error(`${name}: a device is stuck`);
      }
      const movesMs = all.flatMap(seen => seen.movesMs);
      const percent = (count: number): string => `${((100 * count) / movesMs.length).toFixed(1)} %`;
      row.push(percent(movesMs.filter(timeMs => timeMs <= 1_000).length));
      if (setup === WITH_EVENT) {
        row.push(percent(movesMs.length - sum(all.map(seen => seen.hopelessCount))));
      }
      const catchUpMs = quantile(
        all.flatMap(({ catchUpsMs }) => catchUpsMs),
        0.9,
      );
      if (setup.hasVault) row.push(`${(catchUpMs / 1_000).toFixed(1)} s`);
      tell(row.join(', '));
    }
    rows.push(row);
  }
  const head = [
    'Moves within 1 s',
    'No event',
    'With the event',
    'At best',
    'With a vault',
    'Its catch-up',
  ];
  return table(head, rows);
}
