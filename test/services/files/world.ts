import { PIECE_BYTES } from '../../../src/services/files/disk/index.ts';
import {
  FilesError,
  MemoryDisk,
  MemoryVolume,
  openFiles,
  type Files,
  type FilesOptions,
} from '../../../src/services/files/index.ts';
import type { Tabring } from '../../../src/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { codesOf } from '../../support/errors.ts';
import {
  JOIN,
  NETWORK,
  World,
  type WorldOptions as SimulatedWorldOptions,
} from '../../support/world.ts';

export { sample } from '../../../bench/files/sample.ts';
export { JOIN, NETWORK, PIECE_BYTES };

export const codeOf = codesOf(FilesError);

/** The lists have one entry for each tab that has been opened. */
export interface FilesWorld {
  readonly simulation: Simulation;
  readonly rings: readonly Tabring[];
  readonly files: readonly Files[];
  readonly volumes: readonly MemoryVolume[];
  readonly disks: readonly MemoryDisk[];
  /** Opens a further tab: in a new browser, or in the browser that has this volume. */
  readonly open: (options?: FilesOptions, volume?: MemoryVolume) => Promise<Files>;
  /** Kills the tab of these files. Its volume stays. */
  readonly crash: (files: Files) => void;
}

export interface WorldOptions {
  /** Options of `openFiles`, for all tabs or by the tab's number. */
  readonly files?: FilesOptions | ((index: number) => FilesOptions);
  readonly simulation?: SimulatedWorldOptions;
  /** Of each disk. Default 4 GB. */
  readonly capacityBytes?: number;
  /** The limit of virtual time. Default: an hour. */
  readonly withinMs?: number;
}

/**
 * Runs a scenario on a settled ring of simulated tabs, each in its own browser with a lasting disk in RAM. Resolves to
 * the hash of its trace.
 */
export async function simulateFiles(
  tabCount: number,
  scenario: (world: FilesWorld) => Promise<void>,
  options: WorldOptions = {},
): Promise<string> {
  const { files: given = {}, capacityBytes = 4e9, withinMs = 3_600_000 } = options;
  const defaults = { slotCount: 16, hasCodec: true, network: NETWORK };
  const { sim: simulation, joinOptions } = new World({ ...defaults, ...options.simulation });
  const rings: Tabring[] = [];
  const files: Files[] = [];
  const volumes: MemoryVolume[] = [];
  const disks: MemoryDisk[] = [];
  const open: FilesWorld['open'] = async (own, shared) => {
    const known = shared ? volumes.indexOf(shared) : -1;
    const browser = `browser-${known < 0 ? volumes.length : known}`;
    const ring = await simulation.join(joinOptions, { browser });
    const { environment } = ring;
    const volume = shared ?? new MemoryVolume({ environment, capacityBytes, isDurable: true });
    const disk = new MemoryDisk(volume);
    const common = typeof given === 'function' ? given(files.length) : given;
    const opened = await openFiles(ring, { ...common, disk, ...own });
    rings.push(ring);
    files.push(opened);
    volumes.push(volume);
    disks.push(disk);
    return opened;
  };
  const crash: FilesWorld['crash'] = victim => {
    simulation.crash(victim.ring);
    disks[files.indexOf(victim)]!.close();
  };
  const run = async (): Promise<void> => {
    while (files.length < tabCount) await open();
    await simulation.sleep(3_000);
    await scenario({ simulation, rings, files, volumes, disks, open, crash });
  };
  await simulation.drive(run, { withinMs });
  return simulation.traceHash;
}

/** `simulateFiles` where no tab keeps another's files, so that every transfer is one that the test has asked for. */
export function simulateAlone(tabCount: number, scenario: (world: FilesWorld) => Promise<void>) {
  return simulateFiles(tabCount, scenario, { files: { space: 0, copies: 1 } });
}

export async function bytesOf(stream: ReadableStream<Uint8Array>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of stream) chunks.push(chunk);
  return new Uint8Array(Buffer.concat(chunks));
}

/** Much faster than chai's deep comparison. */
export function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}
