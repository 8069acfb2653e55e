import { StrictMode, useEffect } from 'react';
import { createRoot } from 'react-dom/client';
import { explainError, peerName, RingStatusElement } from 'tabring/elements';
import { useRing } from 'tabring/react';
import { pageOptions, wantsSamples } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { showPeer, startFrame } from '../frame/frame.ts';
import { Board } from './board.tsx';
import { describeConflict } from './describe-conflict.ts';
import { VIEW_PREFIX } from './read-link.tsx';
import { ReaderBoard } from './reader-board.tsx';
import { boardOptions, isShared, redirectToNewBoard, SharedBoard } from './shared-board.tsx';
import { StoredData } from './stored-data.tsx';

const options = { ...boardOptions(pageOptions('tasks')), mayContinue: true };

function App() {
  const { ring, error, obstacle } = useRing(options);
  useEffect(() => {
    if (ring === null) return;
    document.title = `${peerName(ring.id)} · task board · tabring`;
    showPeer(ring);
  }, [ring]);
  if (error ?? obstacle) {
    const { title, advice } = explainError(error ?? obstacle);
    return <p role="alert">{`${title}. ${advice}`}</p>;
  }
  if (!ring) return <p className="hint">Joining…</p>;
  return (
    <>
      <Board
        ring={ring}
        name={peerName(ring.id)}
        hasSamples={wantsSamples() && !isShared}
        vaultServer={isShared ? options.signaling : undefined}
      />
      <StoredData ring={ring} />
    </>
  );
}

startFrame(options);
find('ring-status', RingStatusElement).describe = describeConflict;
// The fragment names the board.
addEventListener('hashchange', () => location.reload());
const isReader = location.hash.startsWith(VIEW_PREFIX);
// The page's hints say how to edit, and its invitation is one to join the ring, which a reader cannot give.
for (const part of ['.lead', '#editing', '#invite']) find(part, HTMLElement).hidden = isReader;
const hasServer = options.signaling !== undefined;
const page = (
  <StrictMode>
    {isReader ? (
      <ReaderBoard
        signaling={options.signaling ?? '/signaling'}
        secret={location.hash.slice(VIEW_PREFIX.length)}
      />
    ) : (
      <>
        <SharedBoard hasServer={hasServer} />
        <App />
      </>
    )}
  </StrictMode>
);
if (!redirectToNewBoard(hasServer)) createRoot(find('#board', HTMLElement)).render(page);
