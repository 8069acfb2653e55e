import { find } from './find.ts';

const navigation = find('header nav', HTMLElement);

// Each page has a network of its own, but all of them use the same signaling server.
const signaling = new URLSearchParams(location.search).get('signaling');
if (signaling !== null) {
  for (const link of document.querySelectorAll<HTMLAnchorElement>('header nav a, .directory a')) {
    link.search = new URLSearchParams({ signaling }).toString();
  }
}

// On a narrow screen the navigation scrolls sideways.
const current = find('header [aria-current]', HTMLElement);
new ResizeObserver(() => {
  navigation.scrollLeft = current.offsetLeft + current.offsetWidth / 2 - navigation.clientWidth / 2;
}).observe(navigation);
