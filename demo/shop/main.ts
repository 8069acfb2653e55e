import { peerName } from 'tabring/elements';
import { objects } from 'tabring/objects';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { showEndIfKilled } from '../frame/sudden-end.ts';
import { SHOP_CLASSES } from './objects/shop.ts';
import { ShopTab } from './shop-tab.ts';
import { ShopPage } from './views/shop-page.ts';

function start(): void {
  const peer = joinPage('shop');
  const page = find('shop-page', ShopPage);
  let work = new AbortController();
  peer.addEventListener('ringready', ({ ring }) => {
    document.title = `${peerName(ring.id)} · shop · tabring`;
    work.abort();
    work = new AbortController();
    const space = objects(ring, { classes: SHOP_CLASSES });
    page.tab = new ShopTab(space, work.signal, () => page.requestUpdate());
  });
  peer.addEventListener('ringerror', () => {
    work.abort();
    page.tab = undefined;
  });
}

if (!showEndIfKilled()) start();
