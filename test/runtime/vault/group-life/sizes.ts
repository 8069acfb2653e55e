// What a group's vault has stored.
import { closedNetworkFrom } from '../../../../src/runtime/closed-network.ts';
import { LogLab } from '../log-lab.ts';
import type { Group } from './group.ts';

/** The keys with a value, all values as one text, and the number of deletions that are not forgotten. */
type Census = { keys: string[]; text: string; deletions: number };

/** The group must have its first secret. */
export function census({ sim, log }: Group): Promise<Census> {
  const [lab, { network, vaultKeys }] = [new LogLab(), closedNetworkFrom(new Uint8Array(32))];
  lab.disk.putBack(log);
  lab.disk.tokens = [];
  const count = async () => {
    const items = [...(await lab.items({ ...lab.site(), network, keys: vaultKeys })).values()];
    const keys = items.flatMap(({ key, value }) => (value ? [key] : []));
    const text = Buffer.concat(items.flatMap(({ value }) => value ?? [])).toString();
    return { keys, text, deletions: items.length - keys.length };
  };
  return sim.external(count());
}
