// The page that runs the examples. It is bundled with them, against the built package.
import { createElement } from 'react';
import { createRoot } from 'react-dom/client';
import { Tabring } from 'tabring';
import { collection, Presence } from 'tabring/collections';
import * as v from 'valibot';

const examples = import.meta.glob('./examples/*');

const options = {
  row: v.object({
    id: v.string(),
    title: v.string(),
    owner: v.string(),
    done: v.boolean(),
    due: v.string(),
  }),
  indexes: { agenda: ['owner', 'done', 'due'] },
};
const file = new Blob(['id,title,owner,done,Due on,Total\n1,Pay,ann,false,2027-01-01,5\n']);
const render = (component, props) =>
  createRoot(document.body.appendChild(document.createElement('div'))).render(
    createElement(component, props),
  );

// The names that an example may use without declaring them. `ring` and `tasks` follow below.
Object.assign(window, { Tabring, collection, Presence, v, options, file, render });

const rings = [];
const join = Tabring.join.bind(Tabring);
Tabring.join = async given => {
  const ring = await join(given);
  rings.push(ring);
  return ring;
};

const inWords = value => (typeof value === 'object' ? JSON.stringify(value) : String(value));

/** Stands in for a `console.log` whose comment says what it prints. */
window.printAt = (line, ...values) => window.printed.push([line, values.map(inWords).join(' ')]);

window.runExample = async name => {
  document.body.replaceChildren();
  await Promise.all(rings.splice(0).map(ring => ring.leave({ timeoutMs: 100 })));
  window.printed = [];
  const ring = await Tabring.join({ network: `given-${name}`, store: 'memory' });
  let tasks;
  Object.defineProperties(window, {
    ring: { value: ring, configurable: true },
    tasks: { get: () => (tasks ??= collection(ring, 'tasks', options)), configurable: true },
  });
  const example = await examples[`./examples/${name}`]();
  await example.default?.(ring); // As the always-on peer calls its module.
};
