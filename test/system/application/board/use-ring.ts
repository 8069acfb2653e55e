import { useEffect, useState } from 'react';
import { Tabring } from 'tabring';

const address = new URLSearchParams(location.search);

/** The board's name is in the address: `?board=home`. With `&local` it stays within this browser. */
export const NETWORK = address.get('board') ?? 'tasks';

const { VITE_SIGNALING } = import.meta.env as Readonly<Record<string, string>>;
const signaling = address.has('local') ? undefined : VITE_SIGNALING;

/** The ring of the board, for as long as the component is there; null before it has joined. */
export function useRing(onProblem: (error: unknown) => void): Tabring | null {
  const [ring, setRing] = useState<Tabring | null>(null);
  useEffect(() => {
    let isOver = false;
    const joining = Tabring.join({ network: NETWORK, signaling });
    joining.then(
      joined => !isOver && setRing(joined),
      (error: unknown) => !isOver && onProblem(error),
    );
    return () => {
      isOver = true;
      setRing(null);
      joining.then(joined => joined.close()).catch(onProblem);
    };
  }, [onProblem]);
  return ring;
}
