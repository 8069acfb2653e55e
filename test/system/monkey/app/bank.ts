import type { Tabring } from 'tabring';
import { collection, type Collection, type Query } from 'tabring/collections';
import { ACCOUNTS, type Ledger, type Transfer } from '../ledger.ts';

/* What both applications share: the writer, and `window.bank` for the monkey. A hot reload keeps this module. */

const WRITE_PAUSE_MS = 500;

/** A timer that is this late shows that the page has slept. */
const SLEPT_MS = 3_000;

export const SIGNALING = document.documentElement.dataset['signaling']!;

let current: { readonly ring: Tabring; readonly transfers: Collection<Transfer> } | undefined;
const traced = new WeakSet<Tabring>();

/** The monkey reads the console, so a report outlives its page. */
export function report(kind: string, text: unknown = ''): void {
  console.log(`${new Date().toISOString().slice(11, 23)} ${kind} ${String(text)}`);
}

export function openTransfers(ring: Tabring): Collection<Transfer> {
  return collection<Transfer>(ring, 'transfers', { indexes: { byName: ['name'] } });
}

export function latest(transfers: Collection<Transfer>): Query<Transfer> {
  return transfers.where({}).orderBy('name', { reverse: true });
}

/** Writes until the returned function is called. That does not wait for the write in progress. */
export function startWriter(ring: Tabring, transfers: Collection<Transfer>): () => void {
  if (!traced.has(ring)) trace(ring);
  const own = (current = { ring, transfers });
  const step = async (): Promise<void> => {
    if (current !== own) return;
    if (!bank.isPaused) await bank.write().catch(error => report('rejected', error));
    setTimeout(() => void step(), WRITE_PAUSE_MS);
  };
  setTimeout(() => void step());
  return () => {
    if (current === own) current = undefined;
  };
}

function trace(ring: Tabring): void {
  traced.add(ring);
  report('joined', `${ring.status} ${JSON.stringify(ring.snapshot().self)}`);
  ring.on('trace', ({ entry }) => report('trace', `${entry.topic}: ${entry.text}`));
  ring.on('statuschange', ({ status }) => report('status', status));
  ring.on('problem', ({ error }) => report('problem', error));
}

function joined(): NonNullable<typeof current> {
  if (!current) throw new Error('the page has no ring');
  return current;
}

const below = (count: number): number => Math.floor(Math.random() * count);
const keyOf = (account: number): string => `account/${account}`;

const bank = {
  /** The founder's page starts paused, because there are no accounts yet. */
  isPaused: location.search === '?founder',
  joined,

  async openAccounts(): Promise<void> {
    await joined().ring.transaction(tx => {
      for (const account of ACCOUNTS) tx.put(keyOf(account), 0);
    });
  },

  async write(): Promise<void> {
    const { ring, transfers } = joined();
    const name = `${new Date().toISOString()}/${crypto.randomUUID().slice(0, 8)}`;
    const from = below(ACCOUNTS.length);
    const to = (from + 1 + below(ACCOUNTS.length - 1)) % ACCOUNTS.length;
    const amount = 1 + below(1_000);
    const hasAccounts = await ring.transaction(async tx => {
      const [source, target] = await Promise.all([tx.get(keyOf(from)), tx.get(keyOf(to))]);
      if (typeof source !== 'number' || typeof target !== 'number') return false;
      tx.put(keyOf(from), source - amount);
      tx.put(keyOf(to), target + amount);
      await transfers.in(tx).insert({ id: crypto.randomUUID(), name, from, to, amount });
      return true;
    });
    if (hasAccounts) report('confirmed', name);
    else report('fault', 'the page is in a network without the accounts');
  },

  /** The outcomes of the writes of `writeAtWaking`: 'ok', or the code of an error. */
  wakingOutcomes: Promise.resolve<string[]>([]),

  /** Makes a put and a transfer in the first timer after the page's next sleep. */
  writeAtWaking(): void {
    const woken = new Promise<void>(resolve => {
      let lastMs = Date.now();
      const timer = setInterval(() => {
        const gapMs = Date.now() - lastMs;
        lastMs += gapMs;
        if (gapMs < SLEPT_MS) return;

        clearInterval(timer);
        resolve();
      }, 10);
    });
    const outcomeOf = (write: Promise<void>): Promise<string> =>
      write.then(
        () => 'ok',
        (error: { code?: string }) => error.code ?? String(error),
      );
    bank.wakingOutcomes = woken.then(() =>
      Promise.all([joined().ring.put('woken', Date.now()), bank.write()].map(outcomeOf)),
    );
  },

  read(): Promise<Ledger> {
    const { ring, transfers } = joined();
    return ring.transaction(async tx => ({
      transfers: await transfers.in(tx).where({}).all(),
      balances: (await Promise.all(ACCOUNTS.map(account => tx.get(keyOf(account))))) as number[],
    }));
  },

  list: (): string[] => [...document.querySelectorAll('li')].map(item => item.textContent),

  async state(): Promise<string> {
    const { status = 'no ring', missing } = current?.ring ?? {};
    const { held = [], pending = [] } = await navigator.locks.query();
    const describe = ({ name, mode, clientId }: LockInfo): string =>
      `${name} (${mode}, client ${clientId?.slice(0, 6)})`;
    return [
      `${location.href}, ${document.visibilityState}, ${status}, missing ${JSON.stringify(missing)}`,
      ...held.map(lock => `lock held: ${describe(lock)}`),
      ...pending.map(lock => `lock awaited: ${describe(lock)}`),
    ].join('\n  ');
  },
};

Object.assign(window, { bank });
addEventListener('error', ({ error, message }) =>
  report('fault', `uncaught: ${error?.stack ?? message}`),
);
addEventListener('unhandledrejection', ({ reason }) =>
  report('fault', `unhandled: ${reason?.stack ?? reason}`),
);
addEventListener('pageshow', ({ persisted }) =>
  report(persisted ? 'restored' : 'loaded', location.pathname),
);
addEventListener('pagehide', ({ persisted }) =>
  report('pagehide', persisted ? 'to the cache' : ''),
);
for (const type of ['freeze', 'resume']) document.addEventListener(type, () => report(type));
