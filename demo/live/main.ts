import type { Tabring } from 'tabring';
import { explainError, peerName } from 'tabring/elements';
import type { TreeNode } from 'tabring/streams';
import { RingBroadcast, RingStreamTree, RingWatch } from 'tabring/streams/elements';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { endSuddenly, showEndIfKilled } from '../frame/sudden-end.ts';

const KILL = 'live/kill/1';
const SLOW_KBPS = 300;
const REFRESH_MS = 250;

/** The viewers below a node that feed other viewers. */
function relaysOf({ children }: TreeNode): TreeNode[] {
  return children.flatMap(child => (child.viewers > 0 ? [child, ...relaysOf(child)] : []));
}

class LivePage {
  readonly #main = find('main', HTMLElement);
  readonly #sender = find('ring-broadcast', RingBroadcast);
  readonly #viewer = find('ring-watch', RingWatch);
  readonly #tree = find('ring-stream-tree', RingStreamTree);
  readonly #kill = find('#kill', HTMLButtonElement);
  readonly #slow = find('#slow', HTMLInputElement);
  readonly #said = find('#said', HTMLElement);
  #ring: Tabring | undefined;

  constructor() {
    this.#kill.addEventListener('click', () => void this.#killRelay());
    this.#slow.addEventListener('change', () => this.#applySlow());
    setInterval(() => this.#refresh(), REFRESH_MS);
  }

  follow(ring: Tabring): void {
    this.#ring = ring;
    document.title = `${peerName(ring.id)} · live · tabring`;
    // The reply leaves before the tab ends.
    ring.handle(KILL, () => {
      ring.after(50, endSuddenly);
      return null;
    });
  }

  #refresh(): void {
    const isSender = this.#sender.broadcast !== undefined;
    // The sender has its preview, and does not watch its own stream.
    if (isSender) this.#viewer.remove();
    else if (!this.#viewer.isConnected) find('#watching', HTMLElement).append(this.#viewer);
    const isViewer = ['playing', 'stalled'].includes(this.#viewer.player?.state ?? '');
    if (isSender) this.#main.dataset['role'] = 'sender';
    else if (isViewer) this.#main.dataset['role'] = 'viewer';
    else delete this.#main.dataset['role'];
    this.#kill.disabled = this.#relay() === undefined;
    this.#slow.disabled = !isViewer && !this.#slow.checked;
  }

  #applySlow(): void {
    this.#viewer.player?.limitDownload(this.#slow.checked ? SLOW_KBPS : null);
  }

  /** This tab's parent if it is a relay, else another relay, else this tab. */
  #relay(): TreeNode | undefined {
    const relays = this.#tree.tree ? relaysOf(this.#tree.tree) : [];
    const parent = this.#viewer.player?.stats.parent;
    return (
      relays.find(({ peer }) => peer === parent) ??
      relays.find(({ peer }) => peer !== this.#ring?.id) ??
      relays[0]
    );
  }

  async #killRelay(): Promise<void> {
    const relay = this.#relay();
    if (!relay || !this.#ring) return;
    try {
      await this.#ring.request(relay.peer, null, { handler: KILL });
      this.#said.textContent = `Killed ${peerName(relay.peer)}. Its viewers move to other parents.`;
    } catch (error) {
      this.#said.textContent = `${peerName(relay.peer)} was not killed. ${explainError(error).advice}`;
    }
  }
}

if (!showEndIfKilled()) {
  const page = new LivePage();
  joinPage('live').addEventListener('ringready', ({ ring }) => page.follow(ring));
}
