import { createContext } from '@lit/context';
import type { Tabring } from '../../api/tabring.ts';

/** The peer that the enclosing `<tab-ring>` holds; undefined while it holds none. */
export const ringContext = createContext<Tabring | undefined>(Symbol.for('tabring.ring'));

/** The state of the enclosing `<tab-ring>`; undefined outside of one. */
export type JoinState = 'idle' | 'joining' | 'joined' | 'failed' | 'left';

/**
 * Tells elements that have no ring yet whether there will be one. `waiting`: joining, but no browser with the data is
 * online. A number: joining, with the progress of the vault's download.
 */
export const joinStateContext = createContext<JoinState | 'waiting' | number | undefined>(
  Symbol.for('tabring.joinState'),
);
