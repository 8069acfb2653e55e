import type { ReactiveController, ReactiveControllerHost } from 'lit';
import { outbox } from 'tabring/collections';
import { isSharedEdit, type Wiki } from '../collections.ts';
import type { Unsaved } from '../drafts.ts';
import type { SharedText } from '../shared-text.ts';

export interface CoWritingPorts {
  /** The editor's text now. */
  ownText(): string;
  /** Others have changed the text, or saved it. */
  onText(draft: Unsaved): void;
  /** Another text has taken the place of this one: it is not shared any more. */
  onEnd(): void;
}

/** Loads Yjs if the outbox has shared edits of an earlier visit. It sends nothing until their collection is open. */
export function sendSharedEdits(wiki: Wiki): void {
  let isLoading = false;
  outbox(wiki.ring).observe(({ pending }) => {
    if (isLoading || !pending.some(isSharedEdit)) return;
    isLoading = true;
    import('../shared-text.ts').then(({ openEdits }) => openEdits(wiki)).catch(reportError);
  });
}

/** Lets an editor share its text with others, as long as it is in the page. */
export class CoWriting implements ReactiveController {
  readonly #host: ReactiveControllerHost;
  readonly #ports: CoWritingPorts;
  #shared: SharedText | undefined;
  #isStarting = false;
  /** The editor was left. */
  #isGone = false;
  #isCancelled = false;

  constructor(host: ReactiveControllerHost, ports: CoWritingPorts) {
    this.#host = host;
    this.#ports = ports;
    host.addController(this);
  }

  get isOn(): boolean {
    return this.#shared !== undefined;
  }

  async start(wiki: Wiki, page: { readonly title: string; readonly base: number }): Promise<void> {
    if (this.#isStarting || this.#shared) return;
    this.#isStarting = true;
    try {
      // Only those who write together need Yjs.
      const { SharedText } = await import('../shared-text.ts');
      this.#shared = await SharedText.open(wiki, page, {
        ownText: () => this.#ports.ownText(),
        onChange: (text, base) => {
          // What comes while it ends is for others.
          if (this.#shared) this.#ports.onText({ text, base, session: this.#shared.session });
        },
        onEnd: () => {
          void this.stop();
          this.#ports.onEnd();
        },
      });
      if (this.#isCancelled) return await this.cancel(wiki, this.#shared.session);
      if (this.#isGone) return await this.stop();
      this.#ports.onText(this.#shared);
    } finally {
      this.#isStarting = false;
      this.#host.requestUpdate();
    }
  }

  /** Tells the others what the text is now. */
  write({ text, base }: Unsaved): void {
    this.#shared?.write(text, base);
  }

  async stop(): Promise<void> {
    const shared = this.#shared;
    this.#shared = undefined;
    this.#host.requestUpdate();
    await shared?.close();
  }

  /** Stops, and keeps the next writer from getting the text of `session`, or of a session that is still opening. */
  async cancel(wiki: Wiki, session: string | undefined): Promise<void> {
    this.#isCancelled = true;
    await this.stop();
    if (session === undefined) return;

    const { cancelSession } = await import('../shared-text.ts');
    await cancelSession(wiki, session);
  }

  hostConnected(): void {
    this.#isGone = false;
  }

  hostDisconnected(): void {
    this.#isGone = true;
    void this.stop();
  }
}
