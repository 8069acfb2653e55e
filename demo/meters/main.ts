import { peerName } from 'tabring/elements';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { showEndIfKilled } from '../frame/sudden-end.ts';
import { MetersPage } from './page.ts';

function start(): void {
  const peer = joinPage('meters');
  find('#running', HTMLInputElement).checked = !new URLSearchParams(location.search).has('idle');
  let page = new AbortController();
  peer.addEventListener('ringerror', () => page.abort());
  peer.addEventListener('ringready', ({ ring }) => {
    document.title = `${peerName(ring.id)} · meters · tabring`;
    page.abort();
    page = new AbortController();
    void new MetersPage(ring, page.signal).run();
  });
}

if (!showEndIfKilled()) start();
