import * as v from 'valibot';
import type { Metrics, Tabring, Tuning } from '../../../index.ts';
import type { Kit } from '../kit.ts';
import { isOnRing, numberField, whenStopped } from './shared.ts';

export interface UpkeepSettings {
  /** The time without calls and without changes of neighbours after which a tab slows down. Default 60,000. */
  readonly restMs: number;
  /** The ring's `heartbeatMs` at rest. A crash is noticed later by the difference. Default 2,000. */
  readonly heartbeatMs: number;
  /** The ring's `stabilizeMs` at rest. Default 3,000. */
  readonly stabilizeMs: number;
}

const SETTINGS = v.object({
  restMs: numberField(60_000, 1_000),
  heartbeatMs: numberField(2_000, 200, 2_000),
  stabilizeMs: numberField(3_000, 200, 3_000),
});

const FIELDS = ['heartbeatMs', 'stabilizeMs'] as const;

type Pace = Pick<Tuning, (typeof FIELDS)[number]>;

/** Slows this tab's heartbeats while it is at rest, and restores them at the first call or change. */
export function startUpkeep(kit: Kit): void {
  const { ring } = kit;
  const settings = kit.section<UpkeepSettings>('upkeep', SETTINGS);
  const rest = new Rest(ring);
  kit.commandLoop<undefined, Pace>({
    name: 'upkeep',
    scope: 'tab',
    domain: 'upkeep',
    everyMs: 1_000,
    label: 'seconds at rest with the full heartbeat',
    goal: () => ({ max: settings().restMs / 1_000 }),
    detect: () => (isOnRing(ring) ? rest.measure(kit.metrics()) / 1_000 : null),
    analyse: ({ value }) => {
      const { heartbeatMs, stabilizeMs } = settings();
      const why = `no calls and no changes for ${Math.round(value)} s: send a heartbeat every ${heartbeatMs} ms`;
      return { command: { heartbeatMs, stabilizeMs }, why };
    },
    actuator: {
      name: 'heartbeat',
      settleMs: 0,
      apply: pace => rest.slow(pace),
      restore: () => rest.end(),
    },
  });
  // Hysteresis is for slowing down only: a tab that is needed must not wait for three samples.
  kit.onClose(ring.on('ringchange', () => rest.checkNeighbours()));
  whenStopped(kit, 'upkeep', () => rest.end());
}

class Rest {
  readonly #ring: Tabring;
  #sinceMs: number;
  #callCount = 0;
  #neighbours = '';
  #slowed: { readonly from: Pace; readonly to: Pace } | null = null;

  constructor(ring: Tabring) {
    this.#ring = ring;
    this.#sinceMs = ring.environment.now();
  }

  /** The time at rest; 0 once the tab has slowed down. Background calls do not end a rest: no user waits for them. */
  measure({ atMs, calls: { normal } }: Metrics): number {
    const callCount = normal.reads.started + normal.writes.started;
    if (callCount !== this.#callCount) this.end();
    this.#callCount = callCount;
    return this.#slowed ? 0 : Math.max(0, atMs - this.#sinceMs);
  }

  checkNeighbours(): void {
    const { status, pred, successors, suspected } = this.#ring.snapshot();
    const neighbours = JSON.stringify([status, pred, successors, suspected]);
    if (neighbours !== this.#neighbours && status !== 'left') this.end();
    this.#neighbours = neighbours;
  }

  slow(pace: Pace): void {
    const from = this.#slowed?.from ?? this.#ring.configuration;
    const heartbeatMs = Math.max(from.heartbeatMs, pace.heartbeatMs);
    const to = { heartbeatMs, stabilizeMs: Math.max(from.stabilizeMs, pace.stabilizeMs) };
    this.#ring.configure(to);
    this.#slowed = { from, to };
  }

  end(): void {
    this.#sinceMs = this.#ring.environment.now();
    if (!this.#slowed) return;
    const { from, to } = this.#slowed;
    this.#slowed = null;
    // A value that the application has set in the meantime stays.
    const ours = FIELDS.filter(field => this.#ring.configuration[field] === to[field]);
    this.#ring.configure(Object.fromEntries(ours.map(field => [field, from[field]])));
  }
}
