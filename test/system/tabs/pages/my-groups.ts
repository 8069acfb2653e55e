import { createElement, StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { createApp } from 'vue';
import { Tabring } from '../../../../src/index.ts';
import { useLinks } from '../../../../src/react/use-links.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { RingLinks } from '../../../../src/services/links/elements/index.ts';
import { openLinks } from '../../../../src/services/links/index.ts';
import { useLinks as useVueLinks } from '../../../../src/vue/use-links.ts';

/* The start page of an application with groups. The element opens a list of its own, beside that of React and Vue. */

const signaling = new URLSearchParams(location.search).get('signaling')!;
const links = openLinks({ network: 'trips', signaling });

const infoOf = (ring: Tabring) =>
  collection<{ id: string; title: string }>(ring, 'info', { offline: true });

function create(title: string): Promise<string> {
  return links.create(title, ring => infoOf(ring).insert({ id: 'info', title }));
}

/** Opens a listed group, and resolves to the title in its data. */
async function visit(listed: string): Promise<string> {
  const { secret } = links.state.groups.find(({ title }) => title === listed)!;
  const ring = await Tabring.join(links.optionsOf(secret));
  const info = infoOf(ring);
  const { title } = (await info.get('info', { consistency: 'linearizable' }))!;
  links.add(ring, secret, title);
  Object.assign(window, { ring, info, box: outbox(ring) });
  return title;
}

const main = document.body.appendChild(document.createElement('main'));
const heading = Object.assign(document.createElement('h1'), { textContent: 'Trips' });
const element = Object.assign(new RingLinks(), { network: 'trips', signaling });
const forReact = document.createElement('p');
const forVue = document.createElement('p');
main.append(heading, element, forReact, forVue);
document.documentElement.style.cssText = 'color-scheme: light dark; font-family: sans-serif';
document.documentElement.style.background = 'Canvas';

const Count = (): string => `React: ${useLinks(links).groups.length}`;
createRoot(forReact).render(createElement(StrictMode, null, createElement(Count)));
createApp({
  setup() {
    const { groups } = useVueLinks(links);
    return () => `Vue: ${groups.value.length}`;
  },
}).mount(forVue);

Object.assign(window, { links, create, visit, Tabring });
