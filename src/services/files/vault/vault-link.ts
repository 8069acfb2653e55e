import type { Tabring, VaultFiles } from '../../../index.ts';
import { imported, ProblemEvent } from '../../../kit/errors.ts';
import { Listeners } from '../../../kit/listeners.ts';
import type { SharedTime } from '../../../kit/time/index.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { Context, Vault, VaultAccess, VaultPort } from '../keeping/port.ts';
import type { Roster } from '../keeping/roster.ts';
import { tolerate } from '../keeping/routine.ts';
import type { Origin } from '../swarm/search.ts';

/** Connects the files to the ring's vault. The code for that is loaded only in a network that has one. */
export class VaultLink implements VaultPort {
  loaded: Vault | null = null;
  readonly #ring: Tabring;
  readonly #access: VaultAccess;
  readonly #listeners: Listeners;
  #parts: [Context, Roster] | null = null;
  #loading: Promise<Vault> | null = null;
  #open: VaultFiles | null = null;

  constructor(ring: Tabring, access: Pick<VaultAccess, 'isGuarded' | 'read'>) {
    this.#ring = ring;
    this.#listeners = new Listeners(ring.environment);
    this.#access = {
      ...access,
      space: () => ring.vaultFiles,
      onProblem: error => ring.dispatchEvent(new ProblemEvent(error)),
    };
  }

  start(context: Context, roster: Roster): void {
    this.#parts = [context, roster];
    const stop = this.#ring.on('ringchange', () => this.#look());
    onAbort(context.signal, () => {
      stop();
      const space = this.#ring.vaultFiles;
      if (space?.beforeRemoval === this.#handOver) space.beforeRemoval = null;
    });
    this.#look();
  }

  load(): Promise<Vault> | null {
    const parts = this.#parts;
    const { environment, vaultFiles } = this.#ring;
    if (!parts || !vaultFiles) return null;
    return (this.#loading ??= environment.external(imported(import('./vault-copies.ts'))).then(
      ({ VaultCopies }) => (this.loaded = new VaultCopies(...parts, this.#access)),
      (error: unknown) => {
        this.#loading = null;
        throw error;
      },
    ));
  }

  /** See `Origin`. If the vault's copy cannot be looked up, the peers decide. */
  readonly fallback: NonNullable<Origin['fallback']> = (...call) =>
    this.load()
      ?.then(vault => vault.sourceFor(...call))
      .catch((error: unknown) => {
        tolerate(this.#ring.environment)(error);
        return null;
      }) ?? null;

  onOpen(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** People who take turns are never two. So the server's clock counts as the second one that deletions need. */
  confirming(time: SharedTime): SharedTime {
    const agrees = (): boolean => !!this.loaded?.agreesWith(time.now()) && time.isReady;
    return {
      now: () => time.now(),
      ready: () => time.ready(),
      on: (type, listener) => time.on(type, listener),
      cutoff: ageMs => (agrees() ? time.now() - ageMs : time.cutoff(ageMs)),
      get isReady() {
        return time.isReady;
      },
      get isConfirmed() {
        return time.isConfirmed || agrees();
      },
    };
  }

  readonly #handOver = async (signal: AbortSignal): Promise<void> =>
    (await this.load())?.handOver(signal);

  #look(): void {
    const space = this.#ring.vaultFiles;
    const former = this.#open;
    if (space) space.beforeRemoval = this.#handOver;
    this.#open = space?.isOpen ? space : null;
    if (this.#open && this.#open !== former) this.#listeners.emit();
  }
}
