import { setTimeout as sleep } from 'node:timers/promises';
import { within } from '../../../scripts/lab/processes.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { serveApplication, type AppName } from './applications.ts';
import { Device, eventually, type MonkeyTab } from './device.ts';
import { launchChromium, launchFirefox, type Launch } from './drivers.ts';
import { burst, EVENT_NAMES, STAYING_ONLINE, type EventName } from './events.ts';
import { Journal } from './journal.ts';
import { checkLedger, latestNames, type Ledger } from './ledger.ts';

const VISIT_RATIO = 0.3;
const WAKING_RATIO = 0.3;
/** The others keep their links to a tab for 20 s of silence. */
const SLEEPS_MS = [6_000, 25_000];
const WAKING_TIMEOUT_MS = 60_000;
const STATE_TIMEOUT_MS = 3_000;

export interface MonkeyOptions {
  readonly seed: number;
  readonly app: AppName;
  /** No round begins after this time. */
  readonly seconds: number;
  readonly firefox?: boolean;
  /** All browsers pass for phones, whose screens are locked now and then. */
  readonly phones?: boolean;
  readonly only?: readonly (EventName | 'newDevice' | 'waking')[] | undefined;
  /** How many lines of each tab a failure shows. */
  readonly lineCount?: number | undefined;
  /** Code that a tab runs before the first round, to test the checks. */
  readonly sabotage?: string;
}

/** Runs one seed. Resolves with a summary of one line, or rejects with a full report. */
export async function runMonkey(options: MonkeyOptions): Promise<string> {
  const served = await serveApplication(options.app, options);
  const monkey = new Monkey(options, served.url);
  try {
    return await monkey.run();
  } catch (error) {
    throw new Error(await monkey.explain(error), { cause: error });
  } finally {
    await monkey.close();
    await served.close();
  }
}

/** Like `Promise.all`, but waits for all: a task that outlived a failure could start a browser after the clean-up. */
async function finishAll(tasks: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(tasks);
  await Promise.all(tasks);
}

class Monkey {
  readonly #options: MonkeyOptions;
  readonly #url: string;
  readonly #random: Random;
  /** Apart from `#random`, so that the wakings do not change the other events of a seed. */
  readonly #wakingRandom: Random;
  readonly #journal = new Journal();
  readonly #devices: Device[] = [];
  #recoveryMsMax = 0;

  constructor(options: MonkeyOptions, url: string) {
    this.#options = options;
    this.#url = url;
    this.#random = new Random(options.seed);
    this.#wakingRandom = new Random(options.seed).fork();
  }

  get #tabs(): MonkeyTab[] {
    return this.#devices.flatMap(({ tabs }) => tabs);
  }

  async run(): Promise<string> {
    await this.#begin();
    const endMs = performance.now() + this.#options.seconds * 1_000;
    const { only } = this.#options;
    const wakingRatio = only ? Number(only.includes('waking')) : WAKING_RATIO;
    while (performance.now() < endMs) {
      await this.#round();
      if (this.#wakingRandom.next() < wakingRatio) await this.#sleepAndWrite();
    }

    const counts = Object.entries(this.#journal.counts).map(([name, count]) => `${name} ${count}`);
    return `${counts.join(', ')}, slowest recovery ${this.#recoveryMsMax} ms`;
  }

  async explain(error: unknown): Promise<string> {
    const { seed, app, seconds, firefox, phones, only, lineCount = 40 } = this.#options;
    const { events, faults, logs } = this.#journal;
    const lines = [String(error), ...faults.slice(0, 3), '', ...events];
    for (const [name, log] of logs) {
      const asked = this.#tabs.find(tab => tab.name === name)?.evaluate<string>('bank.state()');
      const state = asked
        ? await within('its state', STATE_TIMEOUT_MS, asked).catch(String)
        : 'gone';
      lines.push('', `${name}: ${state}`, ...[...log].slice(-lineCount).map(line => `  ${line}`));
    }
    const flags = `${firefox ? ' --firefox' : ''}${phones ? ' --phones' : ''}${only ? ` --only ${only.join()}` : ''}`;
    lines.push('', `npm run monkey -- --seed ${seed} --seconds ${seconds} --app ${app}${flags}`);
    return lines.join('\n');
  }

  close(): Promise<void> {
    return finishAll(this.#devices.map(device => device.remove()));
  }

  #add(name: string, launch: Launch): Device {
    const device = new Device(name, { launch, url: this.#url, journal: this.#journal });
    this.#devices.push(device);
    return device;
  }

  async #begin(): Promise<void> {
    const { firefox, sabotage } = this.#options;
    const inFirefox = this.#random.pick(['ann', 'bob']);
    const add = (name: string): Device =>
      firefox && name === inFirefox
        ? this.#add(`${name}-firefox`, launchFirefox)
        : this.#add(name, launchChromium);
    const [ann, bob] = [add('ann'), add('bob')];
    await finishAll([ann.start(), bob.start()]);
    const founder = await ann.open('one?founder');
    await founder.until('bank.joined()');
    await founder.evaluate('bank.openAccounts()');
    await founder.evaluate(`history.replaceState(history.state, '', '/one')`);
    await bob.open();
    for (const device of [ann, bob]) if (this.#random.next() < 0.6) await device.open();
    await this.#check();
    if (sabotage !== undefined) await founder.evaluate(sabotage);
  }

  async #round(): Promise<void> {
    const [random, journal, regulars] = [this.#random, this.#journal, [...this.#devices]];
    const { phones, only = [...EVENT_NAMES, 'newDevice'] } = this.#options;
    const hasVisit = random.next() < VISIT_RATIO && only.includes('newDevice');
    const visitor = hasVisit
      ? this.#add(`new${++journal.counts.devices}`, launchChromium)
      : undefined;
    // A device that finds no page online waits, so one browser stays for the visitor.
    const staying = visitor && random.pick(regulars);
    await this.#setPaused(false);
    await visitor?.start();
    const tasks: Promise<unknown>[] = regulars.map(device => {
      const names = (device === staying ? STAYING_ONLINE : EVENT_NAMES).filter(
        name => only.includes(name) && (phones || name !== 'lock'),
      );
      return burst(device, { names, random: random.fork(), journal });
    });
    if (visitor) tasks.push(sleep(random.between(0, 5_000)).then(() => visitor.open()));
    await finishAll(tasks);
    await this.#check();
    if (!visitor) return;
    journal.note(`${visitor.name} closes its tab, and does not return`);
    await visitor.end(visitor.tabs[0]!, 'close');
    await this.#check();
    await this.#devices.pop()!.remove();
  }

  /** One browser sleeps while the other stays reachable. Its tabs write at the moment of waking, and must learn the outcome. */
  async #sleepAndWrite(): Promise<void> {
    const device = this.#wakingRandom.pick(this.#devices);
    const sleepMs = this.#wakingRandom.pick(SLEEPS_MS);
    await Promise.all(device.tabs.map(tab => tab.evaluate('bank.writeAtWaking()')));

    this.#journal.note(`${device.name} sleeps for ${sleepMs} ms, and then writes at once`);
    this.#journal.counts.wakings++;
    device.signal('SIGSTOP');
    await sleep(sleepMs);
    device.signal('SIGCONT');

    for (const tab of device.tabs) {
      const what = `the writes of ${tab.name} at its waking`;
      const asked = tab.evaluate<string[]>('bank.wakingOutcomes');
      const outcomes = await within(what, WAKING_TIMEOUT_MS, asked);
      this.#journal.note(`${what}: ${outcomes.join(', ')}`);
      if (outcomes.includes('outcome-unknown')) throw new Error(`${what} have an unknown outcome`);
    }
    await this.#check();
  }

  async #setPaused(isPaused: boolean): Promise<void> {
    await Promise.all(this.#tabs.map(tab => tab.evaluate(`bank.isPaused = ${isPaused}`)));
  }

  async #check(): Promise<void> {
    const startMs = performance.now();
    await Promise.all(
      this.#tabs.map(tab =>
        eventually(`a write of ${tab.name}`, () => tab.evaluate('bank.write()')),
      ),
    );
    const recoveryMs = Math.round(performance.now() - startMs);
    this.#recoveryMsMax = Math.max(this.#recoveryMsMax, recoveryMs);
    await this.#setPaused(true);
    this.#checkFaults();

    const reader = this.#random.pick(this.#tabs);
    const read = (): Promise<Ledger> => reader.evaluate('bank.read()');
    const known = [...this.#journal.known];
    let ledger = await eventually(`a read of ${reader.name}`, read);
    checkLedger(ledger, known);
    for (const { name } of ledger.transfers) this.#journal.known.add(name);

    for (const tab of this.#tabs) {
      await eventually(`a current list in ${tab.name}`, async () => {
        const shown = (await tab.evaluate<string[]>('bank.list()')).join();
        const expected = latestNames(ledger).join();
        if (shown === expected) return;
        ledger = await read(); // A write that began before the pause may have committed since.
        throw new Error(`it shows [${shown}] instead of [${expected}]`);
      });
    }
    this.#checkFaults();
    this.#journal.note(
      `checked ${ledger.transfers.length} rows; all tabs wrote within ${recoveryMs} ms`,
    );
  }

  #checkFaults(): void {
    if (this.#journal.faults.length > 0) throw new Error('a page has reported a fault');
  }
}
