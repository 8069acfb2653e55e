import { refusalOf, type Access } from '../src/runtime/vault/stored-log.ts';
import { Refusal } from './protocol.ts';
import { hashOf } from './vaults/files.ts';
import type { Vaults } from './vaults/vaults.ts';

/** A page's network, and the token that it has sent for the network's vault. */
export type Pass = { readonly network: string; readonly vaultToken?: string | undefined };

const MESSAGES = {
  'secret-changed': "The network's secret has been changed.",
  'vault-deleted': "The network's vault has been deleted.",
  'wrong-token': "The token does not match the network's vault.",
};

export type PassRefusal = keyof typeof MESSAGES;

/** Why a vault with this access refuses the pass; null if it does not. */
export function refusalOfPass(access: Access | null, { vaultToken }: Pass): PassRefusal | null {
  const hash = vaultToken === undefined ? null : hashOf(Buffer.from(vaultToken, 'hex'));
  return ((access && refusalOf(access, hash))?.code ?? null) as PassRefusal | null;
}

export const refusePass = (code: PassRefusal): Refusal => new Refusal(403, code, MESSAGES[code]);

/** Keeps pages out of a network whose vault is deleted, or has another token than theirs by now. */
export class Admission {
  readonly #vaults: Vaults | null;
  /** The pass with which each connected page has entered its network. */
  readonly #passes = new Map<string, Pass>();

  constructor(vaults: Vaults | null) {
    this.#vaults = vaults;
  }

  /** While the database is down, all passes count. Links still need the network's secret. */
  async accessOf(network: string): Promise<Access | null> {
    if (!network.startsWith('closed ')) return null;
    return (await this.#vaults?.vaultOf(network).catch(() => null)) ?? null; // The storage reports it.
  }

  async refusalOf(pass: Pass): Promise<PassRefusal | null> {
    return refusalOfPass(await this.accessOf(pass.network), pass);
  }

  has(page: string, { network, vaultToken }: Pass): boolean {
    const pass = this.#passes.get(page);
    return pass?.network === network && pass.vaultToken === vaultToken;
  }

  enter(page: string, { network, vaultToken }: Pass): void {
    this.#passes.set(page, { network, vaultToken });
  }

  leave(page: string): void {
    this.#passes.delete(page);
  }

  pagesWith(isWanted: (pass: Pass) => boolean): string[] {
    return [...this.#passes].filter(([, pass]) => isWanted(pass)).map(([page]) => page);
  }
}
