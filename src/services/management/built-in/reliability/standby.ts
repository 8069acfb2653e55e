import type { Role, Tabring } from '../../../../index.ts';
import { FadingCount } from '../fading-count.ts';
import type { Testimony } from './reputation.ts';

/** The wait of a demoted tab doubles with each recent demotion, up to this many times. */
const DOUBLINGS_MAX = 5;

/** The role that this tab is waiting for. It changes only roles that the loop has set, or was asked to set. */
export class Standby {
  readonly #ring: Tabring;
  readonly #demotions = new FadingCount();
  /** The role that a demoted tab had. */
  #former: Role | null = null;
  /** The role that the application wants for its guest. */
  #wanted: Role | null;

  constructor(ring: Tabring, promoteTo: Role | undefined) {
    this.#ring = ring;
    this.#wanted = promoteTo ?? null;
  }

  /** `calmSinceMs`: the time of this tab's last pause. */
  state(
    tab: { readonly isNewcomer: boolean; readonly calmSinceMs: number },
    returnMs: number,
  ): Testimony['standby'] {
    // The application has set a role of its own in the meantime.
    if (this.#ring.role !== 'guest') {
      this.#former = null;
      this.#wanted = null;
    }
    const nowMs = this.#ring.environment.now();
    if (this.#former === null) {
      return this.#wanted && !tab.isNewcomer && nowMs - tab.calmSinceMs >= returnMs ? 'new' : 'no';
    }
    const { lastMs } = this.#demotions;
    const doublings = Math.min(DOUBLINGS_MAX, Math.round(this.#demotions.at(lastMs)) - 1);
    return nowMs - Math.max(lastMs, tab.calmSinceMs) >= returnMs * 2 ** doublings
      ? 'ready'
      : 'demoted';
  }

  demote(): void {
    const { role, environment } = this.#ring;
    if (role === 'guest' || role === 'host' || role === 'always-on') return;
    this.#former = role;
    this.#demotions.add(1, environment.now());
    this.#ring.setRole('guest');
  }

  promote(): void {
    this.#former ??= this.#wanted;
    this.#wanted = null;
    this.restore();
  }

  /** Ends a demotion. */
  restore(): void {
    if (this.#former && this.#ring.role === 'guest') this.#ring.setRole(this.#former);
    this.#former = null;
  }
}
