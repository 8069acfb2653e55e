import type { Outbox, PeerId } from '../kernel/machine.ts';
import { joinedMsOf, type Card, type Profile, type Tenure, type Traits } from './traits.ts';

/** Most visits to a public page are shorter than this. */
const PROBATION_MS = 60_000;

/** The interval at which served time is recorded; a closing tab loses less than this. */
const STEP_MS = 5_000;

/** The browser's tenure has grown: the driver stores it. */
export type TenureEvent = { readonly type: 'roster.tenure'; readonly tenure: Tenure };

type Out = Outbox<never, TenureEvent>;

/**
 * Decides the role in effect. Probation counts time spent in the network, not time since the first visit: two short
 * visits on different days make no member.
 */
export class Probation {
  readonly #lengthMs: number;
  #profile: Profile;
  #servedMs: number;
  /** The tenure at this peer's start plus its own time since. Tabs that are open together must not add theirs up. */
  #countedMs: number;
  /** The founder of the peer's network; null until the peer has a place. */
  #founder: PeerId | null = null;

  /**
   * `hadPlace`: whether the store has a place.
   * Stored: such a store without a recorded tenure is from a release before 0.3.0, and not new.
   */
  constructor(profile: Profile, hadPlace: boolean, lengthMs = PROBATION_MS) {
    this.#lengthMs = lengthMs;
    this.#profile = profile;
    this.#servedMs = profile.servedMs ?? (hadPlace ? lengthMs : 0);
    this.#countedMs = this.#servedMs;
  }

  get traits(): Traits {
    const { browser, sinceMs, joinedMs, isReliable, label, isSibling, isInMemory } = this.#profile;
    const role = this.#role;
    const optional = { ...(label && { label }), ...(joinedMs !== undefined && { joinedMs }) };
    const traits = {
      browser,
      sinceMs,
      role,
      isReliable,
      ...optional,
      ...(isInMemory && { isInMemory }),
      ...(this.#profile.isHidden && { isHidden: true as const }),
    };
    if (role === 'guest' || role === 'always-on') return traits;
    if (isSibling) return { ...traits, role: 'guest', siblingRole: role };
    return this.#profile.role === 'host' ? { ...traits, isHost: true } : traits;
  }

  get holder(): PeerId | null {
    return this.#profile.holder ?? null;
  }

  /** Whether the profile is that of a phone or a tablet. Firefox without a disk looks the same. */
  get isPhone(): boolean {
    return !this.#profile.isLasting && !this.#profile.isReliable;
  }

  get #role(): Traits['role'] {
    const { role, isLasting, founder } = this.#profile;
    if (role !== 'auto') return role === 'host' ? 'member' : role;
    const isFounder = founder !== null && founder === this.#founder;
    return isLasting && (isFounder || this.#servedMs >= this.#lengthMs) ? 'member' : 'probation';
  }

  /** The application has set another role, or another tab of the browser has recorded a longer tenure. */
  setProfile(profile: Profile): void {
    const founder = profile.founder ?? this.#profile.founder;
    const joinedMs = profile.joinedMs ?? this.#profile.joinedMs;
    this.#profile = { ...profile, founder, ...(joinedMs !== undefined && { joinedMs }) };
    this.#servedMs = Math.max(this.#servedMs, profile.servedMs ?? 0);
  }

  /** The peer has its place in the network of `founder`. */
  start(self: PeerId, founder: PeerId, out: Out): void {
    if (this.#founder !== null) return;
    this.#founder = founder;
    if (founder === self) this.#profile = { ...this.#profile, founder };
    this.#record(out);
  }

  /** A newcomer dates itself after the browsers that it finds: a clock that is behind must not make it an elder. */
  meet(others: readonly Card[], out: Out): void {
    const { browser, sinceMs, isNewcomer, founder } = this.#profile;
    if (!isNewcomer || this.#profile.joinedMs !== undefined) return;
    const earlier = others.filter(({ traits }) => traits.browser !== browser);
    const joinedMs = Math.max(sinceMs, ...earlier.map(({ traits }) => joinedMsOf(traits) + 1));
    this.#profile = { ...this.#profile, joinedMs };
    out.emit({ type: 'roster.tenure', tenure: { servedMs: this.#servedMs, founder, joinedMs } });
  }

  onTimer(out: Out): void {
    if (this.#profile.role !== 'guest') this.#countedMs += this.#stepMs;
    this.#servedMs = Math.max(this.#servedMs, this.#countedMs);
    this.#record(out);
  }

  get #stepMs(): number {
    return Math.max(0, Math.min(STEP_MS, this.#lengthMs - this.#countedMs));
  }

  #record(out: Out): void {
    const { founder, isLasting, servedMs } = this.#profile;
    if (!isLasting) return;
    if (this.#stepMs > 0) out.setTimer('roster.probation', this.#stepMs);
    if (servedMs === this.#servedMs && founder === null) return;
    out.emit({ type: 'roster.tenure', tenure: { servedMs: this.#servedMs, founder } });
  }
}
