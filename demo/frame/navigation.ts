import { find } from './find.ts';

const navigation = find('header nav', HTMLElement);

// Each page has a network of its own, but all of them use the same room and signaling server.
const carried = [...new URLSearchParams(location.search)].filter(
  ([name]) => name === 'room' || name === 'signaling',
);
const links = 'header nav [role=group] a, .directory a, #second-setup a';
for (const link of document.querySelectorAll<HTMLAnchorElement>(links)) {
  link.search = new URLSearchParams(carried).toString();
}

// On a narrow screen the navigation scrolls sideways.
const current = find('header [aria-current]', HTMLElement);
new ResizeObserver(() => {
  navigation.scrollLeft = current.offsetLeft + current.offsetWidth / 2 - navigation.clientWidth / 2;
}).observe(navigation);
