import type { ServerResponse } from 'node:http';
import { sendJson } from './http.ts';
import type { Marks } from './marks/contract.ts';
import type { Vaults } from './vaults/vaults.ts';

/** The name in Prometheus and the help text for each figure. A name that ends in `_total` is a counter. */
const METRICS = {
  uptimeSeconds: ['uptime_seconds', 'Time since the start.'],
  memoryBytes: ['resident_memory_bytes', 'Memory of the process.'],
  held: ['held', 'What counts towards each total, in bytes or files.'],
  pages: ['pages', 'Connected pages.'],
  members: ['members', 'Listed members of all networks.'],
  networks: ['networks', 'Networks with a connected or expected page.'],
  marks: ['marks', 'Networks that are known to have data.'],
  tunnels: ['tunnels', 'Open tunnels.'],
  tunnelBytes: ['tunnel_bytes_total', 'Bytes that tunnels have carried.'],
  readers: ['readers', 'Readers of views that wait for a change, or are being answered.'],
  vaults: ['vaults', 'Stored vaults.'],
  vaultBytes: ['vault_bytes', 'Size of all stored vaults, without their files.'],
  vaultFileBytes: ['vault_file_bytes', 'Size of the files in all vaults.'],
  limitsReached: ['limit_reached', 'Whether a limit that all vaults share is reached.'],
  expiredVaults: ['expired_vaults_total', 'Vaults that were deleted by --vault-expiry.'],
  refusals: ['refusals_total', 'Refused requests and connections.'],
  errors: ['errors_total', 'Internal errors, including those of the storage.'],
} as const;

/** A figure is a number, or a number for each reason. */
type Figures = {
  readonly [Key in keyof typeof METRICS]?: number | ReadonlyMap<string, number>;
};

type Listeners = {
  readonly onRefusal?: (reason: string, message: string) => void;
  readonly onError?: (error: unknown) => void;
};

/** Counts the server's refusals and errors, and passes them on. */
export class Incidents {
  readonly counts = { refusals: new Map<string, number>(), errors: 0, expiredVaults: 0 };
  readonly #listeners: Listeners;

  constructor(listeners: Listeners) {
    this.#listeners = listeners;
  }

  /** `reason` must come from a fixed set. */
  refusal(reason: string, message: string): void {
    const { refusals } = this.counts;
    refusals.set(reason, (refusals.get(reason) ?? 0) + 1);
    this.#listeners.onRefusal?.(reason, message);
  }

  error(error: unknown): void {
    this.counts.errors += 1;
    this.#listeners.onError?.(error);
  }
}

export async function sendHealth(
  response: ServerResponse,
  vaults: Vaults | null,
  marks: Marks,
): Promise<void> {
  const cause = (await vaults?.fault()) ?? (await marks.fault());
  if (cause) return sendJson(response, 503, { status: 'cannot-write', cause });
  // A full server still serves its groups, so a balancer must not drop it.
  const limits = vaults?.reached ?? {};
  const reached = Object.keys(limits).filter(name => limits[name]);
  sendJson(response, 200, { status: 'ok', ...(reached.length > 0 && { reached }) });
}

/** Answers in the text format of Prometheus. */
export function sendMetrics(response: ServerResponse, given: Figures, vaults: Vaults | null): void {
  const limits = Object.entries(vaults?.reached ?? {});
  const limitsReached = new Map(limits.map(([name, isReached]) => [name, Number(isReached)]));
  const memoryBytes = process.memoryUsage.rss();
  const figures = { ...given, ...(vaults && { limitsReached }), memoryBytes };
  const lines = Object.entries(METRICS).flatMap(([key, [suffix, help]]) => {
    const name = `tabring_signaling_${suffix}`;
    const figure = figures[key as keyof Figures];
    if (figure === undefined) return [];
    const samples =
      typeof figure === 'number'
        ? [`${name} ${figure}`]
        : [...figure].map(([reason, count]) => `${name}{reason="${reason}"} ${count}`);
    const type = name.endsWith('_total') ? 'counter' : 'gauge';
    return [`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`, ...samples];
  });
  const type = 'text/plain; version=0.0.4; charset=utf-8';
  response.writeHead(200, { 'content-type': type, 'cache-control': 'no-store' });
  response.end(`${lines.join('\n')}\n`);
}
