import { useEffect } from 'react';
import { createRoot } from 'react-dom/client';
import type { Tabring, TabringError } from 'tabring';
import { RingOutbox } from 'tabring/collections/elements';
import { RingDrive } from 'tabring/drive/elements';
import { RingStatusElement } from 'tabring/elements';
import { RingOverviewElement } from 'tabring/elements/simulation';
import { registerFileWorker } from 'tabring/files/worker';
import { manage } from 'tabring/management';
import { RingLoops } from 'tabring/management/elements';
import { useOutbox, useRing } from 'tabring/react';
import { RingSite } from 'tabring/sites/elements';
import { RingWatch } from 'tabring/streams/elements';

/* The part of the program for release 849a641 that needs elements or React. Do not adapt it to later changes. */

function Status({ ring }: { readonly ring: Tabring }) {
  const { pending } = useOutbox(ring);
  useEffect(() => {
    const manager = manage(ring);
    return () => manager.close();
  }, [ring]);
  useEffect(() => ring.on('problem', ({ error }) => reportError(error satisfies TabringError)));
  return <ring-status ring={ring} title={`${pending.length} pending`} />;
}

function App() {
  const { ring } = useRing({ network: 'view', store: 'memory' });
  return ring && <Status ring={ring} />;
}

export function show(): string[] {
  createRoot(document.body.appendChild(document.createElement('main'))).render(<App />);
  const elements = [
    RingOutbox,
    RingDrive,
    RingStatusElement,
    RingOverviewElement,
    RingLoops,
    RingSite,
    RingWatch,
  ];
  return [typeof registerFileWorker, ...elements.map(Element => new Element().localName)];
}
