import * as v from 'valibot';
import { peerSchema } from '../../../kit/claims/index.ts';
import { Listeners, type Reporter } from '../../../kit/listeners.ts';
import { sizeOf } from '../../collections/sql/index.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import { asService, reportOutsideWrite } from '../../../kit/transactions.ts';
import { trackWrite } from '../../../kit/writes.ts';
import type { CallOptions, PeerId, Tabring, Value } from '../../../index.ts';
import { checks, isExpected, ManagementError } from '../errors.ts';
import { quantitySchema, finiteSchema } from '../schemas.ts';
import { applyPatch, copyPatch, isFields, type Fields } from './patch.ts';
import type { Sections } from './sections.ts';

export const POLICY_KEY = 'tabring/management/policy';
const VERSIONS_KEPT = 50;
const BYTES_MAX = 32 * 1024;

/** One version of the policy. */
export type PolicyVersion = {
  /** Counts from 1. */
  readonly version: number;
  /** When it was written: milliseconds since the epoch, on the ring's shared time. */
  readonly atMs: number;
  /** The tab that wrote it. */
  readonly by: PeerId;
  readonly value: Fields;
};

/** The policy of a ring. `Patch` is the type of a change. */
export interface PolicyOf<Patch> {
  /** The fields that have been set, as this tab last saw them. Defaults are not listed. */
  readonly value: Fields;
  /** The version of `value`; 0 before the first change. */
  readonly version: number;
  /** Merges the fields into the policy; null removes a field. Rejects with `invalid-policy` and a `path`. */
  update(patch: Patch, options?: CallOptions): Promise<PolicyVersion>;
  /** Replaces the whole policy, for example by the `value` of an earlier version. */
  replace(value: Patch | Fields, options?: CallOptions): Promise<PolicyVersion>;
  /** The last 50 versions, newest first. */
  history(options?: CallOptions): Promise<PolicyVersion[]>;
  /** Calls back after each change that this tab sees. Returns an unsubscribe function. */
  observe(listener: (policy: PolicyVersion) => void): () => void;
}

const versionSchema = v.object({
  version: v.pipe(quantitySchema, v.safeInteger()),
  atMs: finiteSchema,
  by: peerSchema,
  value: v.custom<Fields>(isFields),
});

function toVersion(stored: Value | undefined): PolicyVersion | undefined {
  return v.is(versionSchema, stored) ? stored : undefined;
}

const historyKey = (version: number): string => `${POLICY_KEY}/${version % VERSIONS_KEPT}`;

/** Keeps the policy in one observed key, and its history in 50 keys that are used in turn. */
export class StoredPolicy implements PolicyOf<unknown> {
  /** Resolves when the first read has succeeded or failed. Until then, loops would follow mere defaults. */
  readonly ready: Promise<void>;
  readonly #ring: Tabring;
  readonly #sections: Sections;
  readonly #listeners: Listeners<[PolicyVersion]>;
  #current: PolicyVersion | undefined;
  #lineage = '';

  constructor(ring: Tabring, sections: Sections, reporter: Reporter, signal: AbortSignal) {
    this.#ring = ring;
    this.#sections = sections;
    this.#listeners = new Listeners(reporter);
    ring.observe(POLICY_KEY, stored => this.#adopt(stored), { localFirst: true, signal });
    this.ready = ring.get(POLICY_KEY, { signal }).then(
      stored => this.#adopt(stored),
      (error: unknown) => {
        // The observer delivers the policy when the ring can serve it.
        if (!isExpected(error)) reporter.reportError(error);
      },
    );
  }

  get value(): Fields {
    return structuredClone(this.#current?.value ?? {});
  }

  get version(): number {
    return this.#current?.version ?? 0;
  }

  update(patch: unknown, options: CallOptions = {}): Promise<PolicyVersion> {
    reportOutsideWrite('policy.update', { options });
    return trackWrite(
      this.#ring,
      this.#write(patch, old => old, options),
    );
  }

  replace(value: unknown, options: CallOptions = {}): Promise<PolicyVersion> {
    reportOutsideWrite('policy.replace', { options });
    return trackWrite(
      this.#ring,
      this.#write(value, () => ({}), options),
    );
  }

  async history(options: CallOptions = {}): Promise<PolicyVersion[]> {
    const keys = Array.from({ length: VERSIONS_KEPT }, (_, at) => historyKey(at));
    const stored = await Promise.all(keys.map(key => this.#ring.get(key, options)));
    return stored.flatMap(each => toVersion(each) ?? []).sort((a, b) => b.version - a.version);
  }

  observe(listener: (policy: PolicyVersion) => void): () => void {
    return this.#listeners.add(checks.type('listener', listener, 'function'));
  }

  async #write(
    input: unknown,
    baseOf: (old: Fields) => Fields,
    options: CallOptions,
  ): Promise<PolicyVersion> {
    const patch = copyPatch(input);
    const ring = this.#ring;
    const written = await asService(ring).transaction(async tx => {
      const old = toVersion(await tx.get(POLICY_KEY));
      const value = applyPatch(baseOf(old?.value ?? {}), patch);
      // Sections that the patch leaves alone may be those of another release.
      this.#sections.check(value, Object.keys(patch));
      if (sizeOf(value) > BYTES_MAX) {
        throw new ManagementError('limit', 'the policy must not exceed 32 KiB');
      }
      const version = (old?.version ?? 0) + 1;
      const next = { version, atMs: sharedTime(ring).now(), by: ring.id, value };
      tx.put(POLICY_KEY, next);
      tx.put(historyKey(version), next);
      return next;
    }, options);
    this.#adopt(structuredClone(written));
    return written;
  }

  #adopt(stored: Value | undefined): void {
    const next = toVersion(stored);
    if (!next || this.#ring.status === 'left') return;
    // Another lineage counts its own versions.
    const lineage = this.#ring.lineage.id;
    if (next.version <= this.version && lineage === this.#lineage) return;
    this.#lineage = lineage;
    this.#current = next;
    this.#sections.adopt(next.value);
    this.#listeners.emit(structuredClone(next));
  }
}
