import type { Tabring } from 'tabring';
import { endSuddenly } from '../frame/sudden-end.ts';
import { inWords } from '../frame/words.ts';
import { ACCOUNTS, Bank, TOTAL, type Account, type Transfer } from './bank.ts';

/** Pauses between reads of all accounts, and between automatic transfers. */
const READ_MS = 1_000;
const TRANSFER_MS_MIN = 300;
const TRANSFER_MS_MAX = 1_500;
const AMOUNT_MAX = 30;
/** The balance that fills an account's bar. */
const BAR_MAX = 300;
/** Number of transfers that are started when the tab is killed. */
const LAST_TRANSFER_COUNT = 3;
/** Maximum number of their messages that are still sent. */
const LAST_MESSAGE_COUNT_MAX = 8;

export type Find = <T extends Element>(selector: string, type: new () => T) => T;

/** The bank's page: reads all accounts repeatedly, and makes manual and automatic transfers. */
export class BankPage {
  readonly #find: Find;
  readonly #bank: Bank;
  readonly #ring: Tabring;
  readonly #signal: AbortSignal;
  #readCount = 0;
  /** Every wrong total that was read. */
  readonly #wrongTotals: number[] = [];
  #transferCount = 0;
  /** Whether a manual transfer is running. */
  #isTransferring = false;

  /** Runs until `signal` is aborted. */
  constructor(find: Find, ring: Tabring, signal: AbortSignal) {
    this.#find = find;
    this.#ring = ring;
    this.#bank = new Bank(ring);
    this.#signal = signal;
  }

  async run(): Promise<void> {
    this.#connect();
    await this.#untilOpen();
    void this.#repeat(
      () => this.#read(),
      () => READ_MS,
    );
    void this.#repeat(
      () => this.#transferAutomatically(),
      () => TRANSFER_MS_MIN + Math.random() * (TRANSFER_MS_MAX - TRANSFER_MS_MIN),
    );
  }

  #connect(): void {
    const signal = this.#signal;
    this.#find('#transfer', HTMLFormElement).addEventListener(
      'submit',
      event => {
        event.preventDefault();
        void this.#transferByHand();
      },
      { signal },
    );
    const kill = this.#find('#kill', HTMLButtonElement);
    kill.addEventListener('click', () => this.#end(), { signal });
  }

  async #untilOpen(): Promise<void> {
    while (!this.#signal.aborted) {
      try {
        await this.#bank.open();
        return this.#say('');
      } catch (error) {
        this.#say(inWords(error));
        await pause(READ_MS);
      }
    }
  }

  /** Pauses at least as long as the work took, so that a slow machine does not fall behind. */
  async #repeat(work: () => Promise<void>, delayMs: () => number): Promise<void> {
    while (!this.#signal.aborted) {
      const sinceMs = performance.now();
      await work();
      await pause(Math.max(delayMs(), performance.now() - sinceMs));
    }
  }

  async #read(): Promise<void> {
    const state = this.#find('#reading', HTMLElement);
    try {
      const balances = await this.#bank.balances();
      this.#readCount += 1;
      this.#show(balances);
      state.textContent = '';
    } catch (error) {
      if (!this.#signal.aborted) state.textContent = `The last read failed. ${inWords(error)}`;
    }
  }

  #show(balances: readonly number[]): void {
    const total = balances.reduce((sum, balance) => sum + balance, 0);
    if (total !== TOTAL) this.#wrongTotals.push(total);
    const wrongCount = this.#wrongTotals.length;
    this.#find('#total', HTMLElement).textContent = String(total);
    this.#find('#total', HTMLElement).classList.toggle('wrong', total !== TOTAL);
    const count = this.#readCount;
    this.#find('#reads', HTMLElement).textContent =
      wrongCount > 0
        ? `wrong in ${wrongCount} of ${count} reads`
        : count === 1
          ? 'unchanged'
          : `unchanged in ${count} reads`;
    this.#find('#alarm', HTMLElement).hidden = wrongCount === 0;
    this.#find('#wrong-totals', HTMLElement).textContent = this.#wrongTotals.slice(-5).join(', ');
    const peerCount = this.#ring.snapshot().members.filter(peer => !peer.isAdopted).length;
    this.#find('#tabs', HTMLElement).textContent =
      peerCount > 1 ? `${peerCount} peers` : 'this tab';
    ACCOUNTS.forEach((account, i) => {
      const row = this.#find(`[data-account=${account}]`, HTMLElement);
      const balance = balances[i] ?? 0;
      const part = Math.min(100, (100 * balance) / BAR_MAX);
      row.querySelector<HTMLElement>('.bar')?.style.setProperty('--part', String(part));
      const text = row.querySelector('output');
      if (text) text.value = String(balance);
    });
  }

  #wanted(): Transfer {
    const account = (selector: string): Account =>
      this.#find(selector, HTMLSelectElement).value as Account;
    const amount = this.#find('#amount', HTMLInputElement).valueAsNumber;
    return { from: account('#from'), to: account('#to'), amount };
  }

  /** Ignores clicks while a transfer is running. */
  async #transferByHand(): Promise<void> {
    if (this.#isTransferring) return;
    const transfer = this.#wanted();
    if (transfer.from === transfer.to) return this.#say('Choose two different accounts.');
    this.#isTransferring = true;
    this.#say('Transferring…');
    this.#say(await this.#transfer(transfer));
    this.#isTransferring = false;
  }

  /** The result is not in a live region: screen readers would announce one every second. */
  async #transferAutomatically(): Promise<void> {
    if (!this.#find('#automatic', HTMLInputElement).checked) return;
    const did = await this.#transfer(anyTransfer());
    this.#find('#did', HTMLElement).textContent = did;
  }

  /** Returns the result as a sentence. */
  async #transfer({ from, to, amount }: Transfer): Promise<string> {
    try {
      const isDone = await this.#bank.transfer({ from, to, amount });
      if (isDone) this.#transferCount += 1;
      this.#find('#transfers', HTMLElement).textContent = String(this.#transferCount);
      return isDone
        ? `${from} → ${to}: ${amount}, committed.`
        : `${from} has less than ${amount}: nothing was transferred.`;
    } catch (error) {
      return this.#signal.aborted ? '' : `${from} → ${to}: ${amount}. ${inWords(error)}`;
    }
  }

  /** Starts some transfers, and kills the tab while their messages are being sent. */
  #end(): void {
    const messageCount = 1 + Math.floor(Math.random() * LAST_MESSAGE_COUNT_MAX);
    let isArmed = false;
    const transfers = Array.from({ length: LAST_TRANSFER_COUNT }, () => {
      const arm = (): void => {
        endSuddenly(messageCount);
        isArmed = true;
      };
      return this.#bank.transfer(anyTransfer(), arm);
    });
    // Usually the page is gone before they settle.
    void Promise.allSettled(transfers).then(() => {
      if (!isArmed) this.#say('No transfer reached its commit, so the tab was not killed.');
    });
  }

  #say(text: string): void {
    this.#find('#said', HTMLElement).textContent = text;
  }
}

function anyTransfer(): Transfer {
  const from = Math.floor(Math.random() * ACCOUNTS.length);
  const step = 1 + Math.floor(Math.random() * (ACCOUNTS.length - 1));
  return {
    from: ACCOUNTS[from] ?? ACCOUNTS[0],
    to: ACCOUNTS[(from + step) % ACCOUNTS.length] ?? ACCOUNTS[1],
    amount: 1 + Math.floor(Math.random() * AMOUNT_MAX),
  };
}

function pause(delayMs: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, delayMs));
}
