import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { peerName } from 'tabring/elements';
import { objects, type Space } from 'tabring/objects';
import { wantsSamples } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { showEndIfKilled } from '../frame/sudden-end.ts';
import { OfficeView } from './office-view.tsx';
import { OFFICE_CLASSES, openOffice, REGISTER } from './office.ts';

async function open(space: Space): Promise<void> {
  await openOffice(space);
  if (wantsSamples()) await space.get(REGISTER).issueSample();
}

function start(): void {
  const peer = joinPage('vouchers');
  const root = createRoot(find('main', HTMLElement));
  peer.addEventListener('ringready', ({ ring }) => {
    document.title = `${peerName(ring.id)} · vouchers · tabring`;
    const space = objects(ring, { classes: OFFICE_CLASSES });
    root.render(
      <StrictMode>
        <OfficeView space={space} opening={open(space)} />
      </StrictMode>,
    );
  });
  peer.addEventListener('ringerror', () => root.render(null));
}

if (!showEndIfKilled()) start();
