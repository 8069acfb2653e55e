/** Age after which the state is requested again. */
const AGE_MS_MAX = 5_000;

/** The browser's report on the storage of this origin. Null: not reported yet, or not supported. */
export type StorageState = {
  /** Whether the browser keeps the data even when it runs out of space. */
  readonly isPersistent: boolean | null;
  readonly usageBytes: number | null;
  readonly quotaBytes: number | null;
};

const UNKNOWN: StorageState = { isPersistent: null, usageBytes: null, quotaBytes: null };

/** Requests the state of the browser's storage, but only when it is read. */
export class StorageMeter {
  readonly #onChanged: () => void;
  #state = UNKNOWN;
  #askedMs = -Infinity;

  /** `onChanged`: called when `state` has changed. */
  constructor(onChanged: () => void) {
    this.#onChanged = onChanged;
  }

  /** The last known state. If it is old, a new one is requested, and `onChanged` is called if it differs. */
  get state(): StorageState {
    const nowMs = performance.now();
    if (nowMs - this.#askedMs > AGE_MS_MAX) {
      this.#askedMs = nowMs;
      void this.refresh();
    }
    return this.#state;
  }

  /** Requests the state now. Never rejects. */
  async refresh(): Promise<void> {
    const before = this.#state;
    this.#state = await askBrowser();
    const { isPersistent, usageBytes, quotaBytes } = this.#state;
    const isSame =
      before.isPersistent === isPersistent &&
      before.usageBytes === usageBytes &&
      before.quotaBytes === quotaBytes;
    if (!isSame) this.#onChanged();
  }
}

async function askBrowser(): Promise<StorageState> {
  try {
    const { storage } = navigator;
    const [isPersistent, estimate] = await Promise.all([storage.persisted(), storage.estimate()]);
    const { usage = null, quota = null } = estimate;
    return { isPersistent, usageBytes: usage, quotaBytes: quota };
  } catch {
    return UNKNOWN; // Not available on insecure pages, or refused.
  }
}
