import { StrictMode, useEffect, useMemo, type ReactNode } from 'react';
import { createRoot } from 'react-dom/client';
import { BrowserRouter, Link, Route, Routes } from 'react-router';
import { useRing, useRows } from 'tabring/react';
import { LIST_SIZE } from '../ledger.ts';
import { latest, openTransfers, report, SIGNALING, startWriter } from './bank.ts';

function Transfers({ next }: { readonly next: string }): ReactNode {
  const { ring, error } = useRing({ network: 'bank', signaling: SIGNALING });
  const transfers = useMemo(() => ring && openTransfers(ring), [ring]);
  const { rows } = useRows(transfers && latest(transfers), { size: LIST_SIZE });
  useEffect(
    () => (ring && transfers ? startWriter(ring, transfers) : undefined),
    [ring, transfers],
  );
  useEffect(() => {
    if (error) report('ringerror', error);
  }, [error]);
  return (
    <>
      <Link id="route" to={next}>
        Next
      </Link>
      <Link id="link" to={next} reloadDocument>
        Load the next page
      </Link>
      <Link id="help" to="/help">
        Help
      </Link>
      <ul>
        {rows.map(({ id, name }) => (
          <li key={id}>{name}</li>
        ))}
      </ul>
    </>
  );
}

const root = createRoot(document.querySelector('main')!);
root.render(
  <StrictMode>
    <BrowserRouter>
      <Routes>
        <Route path="/one" element={<Transfers key="one" next="/two" />} />
        <Route path="/two" element={<Transfers key="two" next="/three" />} />
        <Route path="/three" element={<Transfers key="three" next="/one" />} />
        <Route
          path="/help"
          element={
            <Link id="return" to="/one">
              Return
            </Link>
          }
        />
      </Routes>
    </BrowserRouter>
  </StrictMode>,
);

Object.assign(window, { dispose: () => root.unmount() });
