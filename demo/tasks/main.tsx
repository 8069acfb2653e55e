import { StrictMode, useEffect } from 'react';
import { createRoot } from 'react-dom/client';
import { explainError, peerName } from 'tabring/elements';
import { useRing } from 'tabring/react';
import { pageOptions, wantsSamples } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { showPeer, startFrame } from '../frame/frame.ts';
import { Board } from './board.tsx';
import { StoredData } from './stored-data.tsx';

const options = pageOptions('tasks');

function App() {
  const { ring, error } = useRing(options);
  useEffect(() => {
    if (ring === null) return;
    document.title = `${peerName(ring.id)} · task board · tabring`;
    showPeer(ring);
  }, [ring]);
  if (error) {
    const { title, advice } = explainError(error);
    return <p role="alert">{`${title}. ${advice} Reload the page to try again.`}</p>;
  }
  if (!ring) return <p className="hint">Joining…</p>;
  return (
    <>
      <Board ring={ring} name={peerName(ring.id)} hasSamples={wantsSamples()} />
      <StoredData ring={ring} />
    </>
  );
}

startFrame(options);
createRoot(find('#board', HTMLElement)).render(
  <StrictMode>
    <App />
  </StrictMode>,
);
