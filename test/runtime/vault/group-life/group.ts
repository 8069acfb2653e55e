// The devices of a simulated group, which shares its book by a link.
import { Simulation, type SimulatedPeer } from '../../../../src/simulation/index.ts';
import type { SimulatedLog } from '../../../../src/simulation/world/simulated-vault.ts';
import { degreeOf } from '../../../support/degree.ts';
import { openBook, type Book } from './book.ts';
import { Words } from './editor.ts';

export const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];

export function codeOf(error: unknown): string {
  const { code, message } = error as { code?: string; message?: string };
  return code ?? String(message ?? error).slice(0, 80);
}

export class Group {
  readonly sim: Simulation;
  readonly tabs: Tab[] = [];
  /** The errors that pages have reported as uncaught. */
  readonly uncaught: string[] = [];
  readonly words = new Words();
  secret = 'the secret of this group';
  /** The version of the page that is deployed. */
  version = 0;
  isFounded = false;
  /** Hears of each page that has opened the book. */
  onPage: ((tab: Tab, page: Book) => void) | undefined;
  readonly #offline = new Set<string>();
  readonly #isVerbose: boolean;

  constructor(seed: number, { isVerbose = false } = {}) {
    this.#isVerbose = isVerbose;
    this.sim = new Simulation({
      seed,
      degree: degreeOf(seed),
      slotCount: 4,
      hasCodec: false,
      hasEarlyJoins: true,
      epochMs: 1.8e12,
      network: { latency: { type: 'uniform', minMs: 20, maxMs: 30 } },
    });
  }

  get log(): SimulatedLog {
    return this.sim.vault.log;
  }

  drive<T>(work: () => Promise<T>): Promise<T> {
    return this.sim.drive(work, { withinMs: 40_000 * DAY_MS });
  }

  say(...words: unknown[]): void {
    const { nowMs } = this.sim;
    const time = `day ${(nowMs / DAY_MS).toFixed(2)} ${((nowMs / 1e3) % 1e3).toFixed(1)}s`;
    if (this.#isVerbose) console.log(time, ...words);
  }

  /** Resolves to `'late'` if the promise takes longer. */
  within<T>(durationMs: number, promise: Promise<T>): Promise<T | 'late'> {
    const late = this.sim.sleep(Math.max(0, durationMs)).then(() => 'late' as const);
    return Promise.race([promise, late]);
  }

  addTab(name: string, { browser = name, isStranger = false } = {}): Tab {
    const tab = new Tab(this, { name, browser, isStranger });
    this.tabs.push(tab);
    return tab;
  }

  isOffline({ browser }: Tab): boolean {
    return this.#offline.has(browser);
  }

  /** Cuts all tabs of the browser from the server and from the others, or connects them again. */
  setOffline({ browser }: Tab, isOffline: boolean): void {
    if (isOffline) this.#offline.add(browser);
    else if (!this.#offline.delete(browser)) return;
    const cut = [...this.#offline].map(name =>
      this.tabs.flatMap(({ browser: its, host }) => (its === name && host ? [host.id] : [])),
    );
    this.sim.vault.cutOff.clear();
    for (const id of cut.flat()) this.sim.vault.cutOff.add(id);
    if (cut.length > 0) this.sim.partition(cut);
    else this.sim.heal();
  }

  /** Restarts the server, with this folder in the place of its own. */
  restartServer(folder?: SimulatedLog): void {
    this.sim.stopSignaling();
    if (folder) this.log.putBack(folder);
    this.sim.startSignaling();
  }
}

export class Tab {
  readonly name: string;
  readonly browser: string;
  /** It comes only once. */
  readonly isStranger: boolean;
  /** The codes of the problems that its pages have reported. */
  readonly problems: string[] = [];
  host: SimulatedPeer | undefined;
  page: Book | null = null;
  /** The version of the page that it has cached. */
  version: number | undefined;
  /** When its phone stops the page; infinite while the screen is not locked. */
  stopMs = Infinity;
  readonly #group: Group;

  constructor(group: Group, traits: Pick<Tab, 'name' | 'browser' | 'isStranger'>) {
    this.#group = group;
    ({ name: this.name, browser: this.browser, isStranger: this.isStranger } = traits);
  }

  async open(version = this.#group.version): Promise<Book> {
    const group = this.#group;
    const { sim, secret } = group;
    const options = { network: 'book', secret, vault: true, label: this.name };
    const joining = sim.join(
      { ...options, mayFound: !group.isFounded },
      { browser: this.browser, ...(this.host && { tab: this.host }) },
    );
    group.isFounded = true;
    this.version = version;
    this.host ??= [...sim.hosts.values()].at(-1);
    if (group.isOffline(this)) group.setOffline(this, true);
    const ring = await joining;
    const onUncaught = (error: Error): void => {
      group.say(this.name, 'reports', error.stack);
      group.uncaught.push(`${this.name}: ${error.message}`);
    };
    Reflect.set(ring.environment, 'reportError', onUncaught);
    ring.on('problem', ({ error }) => {
      group.say(this.name, 'has a problem:', error.message);
      this.problems.push(error.code);
      if (error.code === 'handler-failed') onUncaught(error);
    });
    const onError = (error: unknown): void => group.say(this.name, 'onError', String(error));
    this.page = openBook(group, ring, version, onError);
    group.onPage?.(this, this.page);
    return this.page;
  }

  shut(how: 'close' | 'crash' = 'close'): void {
    const { sim } = this.#group;
    if (this.page) this.host = sim.tabOf(this.page.ring);
    sim[how](this.host!);
    this.page = null;
    this.stopMs = Infinity;
  }

  /** Opens the page, works when it is online, stays a little, and lets an hour pass. */
  async visit<T>(work: (page: Book) => Promise<T>, { stayMs = 10_000 } = {}): Promise<T> {
    const { sim } = this.#group;
    const page = await this.open();
    for (let i = 0; i < 300 && page.box.state.status !== 'online'; i++) await sim.sleep(100);
    const result = await work(page);
    await sim.sleep(stayMs);
    this.shut();
    await sim.sleep(HOUR_MS);
    return result;
  }
}
