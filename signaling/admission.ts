import { refusalOf, type Access } from '../src/runtime/vault/server/stored-log.ts';
import type { Holding } from './holdings.ts';
import { Refusal } from './protocol.ts';
import { hashOf } from './vaults/files.ts';
import type { Vaults } from './vaults/vaults.ts';

/** A page's network, and the token that it has sent for the network's vault. */
export type Pass = { readonly network: string; readonly vaultToken?: string | undefined };

const MESSAGES = {
  'secret-changed': "The network's secret has been changed.",
  'vault-deleted': "The network's vault has been deleted.",
  'secret-unknown': "The token does not match the network's vault.",
};

export type PassRefusal = keyof typeof MESSAGES;

/** Keeps pages out of a network whose vault is deleted, or has another token than theirs by now. */
export class Admission {
  readonly #vaults: Vaults | null;
  readonly #onExpelled: (page: string) => void;
  /** The pass with which each connected page has entered its network. */
  readonly #passes = new Map<string, Pass>();
  /** The last pass of each page in `admit`, while it is being checked. */
  readonly #unchecked = new Map<string, Pass>();

  constructor(vaults: Vaults | null, onExpelled: (page: string) => void) {
    this.#vaults = vaults;
    this.#onExpelled = onExpelled;
  }

  /** Null if the pass is accepted. A pass is refused if its connection ends before the check. Never rejects. */
  async refusalOf(pass: Pass, holding: Holding): Promise<PassRefusal | null> {
    if (!this.#vaults || !isClosed(pass.network)) return null;

    const check = async () => ({ code: refusalOfPass(await this.#accessOf(pass.network), pass) });
    const checked = await this.#vaults.turns.run(holding, check);
    return checked ? checked.code : 'secret-unknown';
  }

  /** Enters the page, or expels it and throws a `Refusal`. */
  check(page: string, pass: Pass, access: Access | null): void {
    const code = refusalOfPass(access, pass);
    if (!code) return this.#enter(page, pass);
    this.#expel(page);
    throw new Refusal(403, code, MESSAGES[code]);
  }

  /** Calls `onAdmitted` unless the pass is refused, or the page leaves or shows another one meanwhile. Never rejects. */
  async admit(page: string, pass: Pass, holding: Holding, onAdmitted: () => void): Promise<void> {
    const known = this.#passes.get(page);
    const isKnown = known?.network === pass.network && known.vaultToken === pass.vaultToken;
    this.#unchecked.set(page, pass);
    const refusal = isKnown ? null : await this.refusalOf(pass, holding);
    if (this.#unchecked.get(page) !== pass) return;
    this.#unchecked.delete(page);
    if (refusal) return;
    this.#enter(page, pass);
    onAdmitted();
  }

  leave(page: string): void {
    this.#passes.delete(page);
    this.#unchecked.delete(page);
  }

  /** Expels the network's pages that its vault refuses by now. Resolves with the test for such a pass. Never rejects. */
  async review(network: string): Promise<(pass: Pass) => PassRefusal | null> {
    const access = await this.#accessOf(network);
    const refusalFor = (pass: Pass): PassRefusal | null =>
      pass.network === network ? refusalOfPass(access, pass) : null;
    for (const [page, pass] of this.#passes) if (refusalFor(pass)) this.#expel(page);
    return refusalFor;
  }

  #enter(page: string, { network, vaultToken }: Pass): void {
    this.#passes.set(page, { network, vaultToken });
  }

  #expel(page: string): void {
    this.#passes.delete(page);
    this.#onExpelled(page);
  }

  /** While the database is down, all passes count. Links still need the network's secret. */
  async #accessOf(network: string): Promise<Access | null> {
    if (!isClosed(network)) return null;
    return (await this.#vaults?.vaultOf(network).catch(() => null)) ?? null; // The storage reports it.
  }
}

const isClosed = (network: string): boolean => network.startsWith('closed ');

function refusalOfPass(access: Access | null, { vaultToken }: Pass): PassRefusal | null {
  const hash = vaultToken === undefined ? null : hashOf(Buffer.from(vaultToken, 'hex'));
  const code = (access && refusalOf(access, hash))?.code ?? null;
  // At the rendezvous, `wrong-token` is about the token of the page's WebSocket.
  return code === 'wrong-token' ? 'secret-unknown' : (code as PassRefusal | null);
}
