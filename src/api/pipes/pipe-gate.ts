import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import { refusePipe, type PipeLink } from '../../runtime/link/pipe-link.ts';
import { Part } from '../../runtime/part.ts';
import { checkFunction, checkHandlerName, checkPeerId, invalid } from '../arguments.ts';
import { checkCall, giveUpAfter } from '../calls/give-up.ts';
import type { ConnectOptions, Pipe, PipeHandler } from './pipe.ts';
import type { PipeHub } from './hub.ts';
import type { PipePorts } from './ports.ts';

/** The code of pipes: most pages have none. */
export const pipesPart = new Part(() => import('./hub.ts'));

/** Implements `Tabring.accept` and `Tabring.connect`: checks their arguments, and loads the code of pipes. */
export class PipeGate {
  readonly #ports: PipePorts;
  readonly #handlers = new Map<string, PipeHandler>();
  #hub: PipeHub | null = null;

  constructor(ports: PipePorts) {
    this.#ports = ports;
  }

  /** Null until the code is loaded. */
  get hub(): PipeHub | null {
    return this.#hub;
  }

  accept(name: string, handler: PipeHandler): () => void {
    checkName(name);
    checkFunction('handler', handler);
    if (this.#handlers.has(name)) {
      throw invalid(`pipe handler ${JSON.stringify(name)} is already registered; remove it first`);
    }
    const own: PipeHandler = pipe => handler(pipe); // Tells this registration from a later one of the same function.
    this.#handlers.set(name, own);
    this.#load().catch(this.#ports.onProblem);
    return () => {
      if (this.#handlers.get(name) === own) this.#handlers.delete(name);
    };
  }

  async connect(peer: PeerId, name: string, options: ConnectOptions): Promise<Pipe> {
    const { priority = 'bulk', ...call } = options;
    if (priority !== 'bulk' && priority !== 'live') {
      throw invalid("priority of a pipe must be 'bulk' or 'live'");
    }
    const request = { peer: checkPeerId(peer), name: checkName(name), priority };
    const patience = giveUpAfter(checkCall(call), call.signal, this.#ports.environment);
    try {
      const hub = await Promise.race([this.#load(), patience.givenUp]);
      return await hub.connect(request, patience);
    } catch (cause) {
      if (!(cause instanceof TabringError) || cause.code !== 'timeout') throw cause;
      const text = `the peer was not reached within ${patience.timeoutMs} ms`;
      throw new TabringError('unreachable', text, { cause });
    } finally {
      patience.dispose();
    }
  }

  onFrame(link: PipeLink, frame: Uint8Array): void {
    if (this.#hub) return this.#hub.onFrame(link, frame);
    this.#load().then(
      hub => hub.onFrame(link, frame),
      () => refusePipe(link, frame), // `accept` has reported the failure.
    );
  }

  /** The peer is leaving for good. */
  onLeft(): void {
    this.#handlers.clear();
    this.#hub?.interrupt();
  }

  async #load(): Promise<PipeHub> {
    const part = pipesPart.loaded ?? (await this.#ports.environment.external(pipesPart.load()));
    this.#hub ??= new part.PipeHub(this.#ports, this.#handlers);
    return this.#hub;
  }
}

function checkName(name: unknown): string {
  const checked = checkHandlerName(name);
  if (checked.isWellFormed()) return checked;
  throw invalid('handler name must not contain a lone surrogate');
}
