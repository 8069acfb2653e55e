import { codeOf } from '../../../src/kit/errors.ts';
import { MemoryDisk, MemoryVolume } from '../../../src/services/files/index.ts';
import type { JoinOptions, Role, TabringError } from '../../../src/index.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import type { Application, Page } from './application.ts';
import type { Calendar } from './calendar.ts';
import type { History } from './history.ts';

export const NETWORK = 'team';

/** Longer than any outage: a page that waits for the always-on peer gets in when it is back. */
const JOIN_MS = 3_600_000;

/** What all devices of a month share. */
export interface Office {
  readonly sim: Simulation;
  readonly history: History;
  readonly application: Application;
  readonly calendar: Calendar;
  readonly placement: JoinOptions['placement'];
}

/** A browser profile with one tab: the ring's store and the disk for files. */
export class Device {
  /** Null while the tab is closed or joining. */
  page: Page | null = null;
  /** Whether its store has a place in the network. */
  hasJoined = false;
  readonly #office: Office;
  readonly #role: Role;
  readonly #placement: JoinOptions['placement'];
  #tab: SimulatedPeer | null = null;
  #volume: MemoryVolume | null = null;
  #disk: MemoryDisk | null = null;
  #isOpen = false;

  constructor(office: Office, role: Role, placement = office.placement) {
    this.#placement = placement;
    this.#office = office;
    this.#role = role;
  }

  /** Null before the first visit, and after the loss of its storage. */
  get tab(): SimulatedPeer | null {
    return this.#tab;
  }

  /** Resolves when the page has joined; never if the tab ends before. */
  async open(): Promise<Page> {
    for (;;) {
      try {
        return this.page ?? (await this.#start());
      } catch (error) {
        if (codeOf(error) !== 'signaling-unreachable') throw error;
        // A person reloads the page, and `tabring-member` repeats its join.
        this.#office.history.counts.joinsWithoutServer += 1;
      }
    }
  }

  end(how: 'close' | 'crash'): void {
    if (!this.#isOpen) return;
    this.#log(how === 'close' ? 'closes' : 'crashes');
    this.#office.sim[how](this.#tab!);
    this.#disk?.close();
    this.page = null;
    this.#isOpen = false;
  }

  /** Ends the tab without a goodbye, and deletes both of its stores. */
  wipe(): void {
    this.end('crash');
    this.#log('loses its storage');
    this.#office.sim.destroy(this.#tab!);
    this.#tab = null;
    this.#volume = null;
    this.hasJoined = false;
  }

  #start(): Promise<Page> {
    const { sim } = this.#office;
    this.#isOpen = true;
    return new Promise((resolve, reject) => {
      // Only `application` gets a new tab before it has joined, and a joining tab must be able to crash.
      sim.application = tab => this.#load(tab).then(resolve, reject);
      if (this.#tab) sim.restart(this.#tab);
      else sim.addPeer({ role: this.#role });
    });
  }

  async #load(tab: SimulatedPeer): Promise<Page> {
    const office = this.#office;
    this.#tab = tab;
    this.#log(`opens as ${this.#role}`);
    const onObstacle = ({ code }: TabringError): void => {
      this.#log(`meets the obstacle ${code}`);
      if (code === 'data-away') office.history.counts.waitsForPeer += 1;
    };
    const options = { network: NETWORK, role: this.#role, timeoutMs: JOIN_MS, onObstacle };
    const ring = await office.sim.join({ ...options, placement: this.#placement }, { tab });
    this.#log(`has joined ${ring.lineage.id}`);
    this.hasJoined = true;
    const { environment } = ring;
    office.calendar.install(environment);
    this.#volume ??= new MemoryVolume({ environment, isDurable: true });
    this.#disk = new MemoryDisk(this.#volume);
    this.page = await office.application.open(ring, this.#disk);
    return this.page;
  }

  #log(text: string): void {
    this.#office.history.log(`${this.#tab?.id} ${text}`);
  }
}
