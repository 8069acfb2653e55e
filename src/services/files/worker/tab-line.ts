import type { Offer, TabMessage, WorkerMessage } from './messages.ts';
import type { WorkerClient } from './scope.ts';

/** The other tabs are asked if the first one has not accepted after this time. */
const HEAD_START_MS = 200;

/** A port does not report that its other end has died. So a silent tab is pinged, and given up after four pings. */
const PING_MS = 400;
const PINGS_MAX = 4;

/** A service worker's connection to the tab that answers one request. */
export class TabLine {
  readonly #port: MessagePort;

  private constructor(port: MessagePort) {
    this.#port = port;
  }

  /** Offers the request to the tabs. Resolves to a line to the first that accepts, or to null. */
  static open(
    tabs: readonly WorkerClient[],
    offer: Offer,
    acceptMs: number,
  ): Promise<TabLine | null> {
    if (tabs.length === 0) return Promise.resolve(null);
    return new Promise(resolve => {
      const lines: TabLine[] = [];
      const choose = (chosen: TabLine | null): void => {
        for (const timer of timers) clearTimeout(timer);
        for (const line of lines) if (line !== chosen) line.close();
        resolve(chosen);
      };
      const offerTo = (tab: WorkerClient): void => {
        const { port1, port2 } = new MessageChannel();
        const line = new TabLine(port1);
        lines.push(line);
        port1.onmessage = () => choose(line);
        tab.postMessage(offer, [port2]);
      };
      const timers = [
        setTimeout(() => tabs.slice(1).forEach(offerTo), HEAD_START_MS),
        setTimeout(() => choose(null), acceptMs),
      ];
      tabs.slice(0, 1).forEach(offerTo);
    });
  }

  /** Resolves to the tab's answer, however long it takes, or to null if the tab falls silent. */
  ask(message: WorkerMessage): Promise<TabMessage | null> {
    return new Promise(resolve => {
      let pingCount = 0;
      const settle = (answer: TabMessage | null): void => {
        clearInterval(timer);
        resolve(answer);
      };
      const timer = setInterval(() => {
        if (++pingCount > PINGS_MAX) settle(null);
        else this.#send({ type: 'ping' });
      }, PING_MS);
      this.#port.onmessage = ({ data }: MessageEvent<TabMessage>) => {
        if (data.type === 'pong') pingCount = 0;
        else settle(data);
      };
      this.#send(message);
    });
  }

  close(): void {
    this.#port.onmessage = null;
    this.#send({ type: 'cancel' });
    this.#port.close();
  }

  #send(message: WorkerMessage): void {
    this.#port.postMessage(message);
  }
}
