import { Activity, createElement, useEffect, useMemo, useState } from 'react';
import { createRoot } from 'react-dom/client';
import { Tabring } from '../../../../src/index.ts';
import { useGrants, useRing, useRows } from '../../../../src/react/index.ts';
import { collection, sql, type Collection } from '../../../../src/services/collections/index.ts';

/* A React page whose router keeps the list of bills in `<Activity>`. */

type Bill = { id: string; title: string };
type Route = { readonly mode?: 'visible' | 'hidden'; readonly hasGrants?: boolean };

export interface Routes {
  /** Null is a screen without the list. */
  go(route: Route | null): void;
  logOut(): Promise<void>;
  readonly sql: typeof sql;
  /** The last ones that the list has had. */
  ring?: Tabring;
  bills?: Collection<Bill>;
}

declare global {
  interface Window {
    routes: Routes;
  }
}

const OPTIONS = { network: 'family', secret: 'the secret of the family' };

function Bills(): string {
  const { ring, error } = useRing(OPTIONS);
  const bills = useMemo(
    () => ring && collection<Bill>(ring, 'bills', { offline: true, search: ['title'] }),
    [ring],
  );
  const { rows, isLoading } = useRows(bills?.where({}) ?? null);
  const [likes, setLikes] = useState(0);
  useEffect(() => ring?.observe<number>('likes', value => setLikes(value ?? 0)), [ring]);
  useEffect(() => {
    if (ring && bills) Object.assign(window.routes, { ring, bills });
  }, [ring, bills]);

  if (error) return `error: ${error.code}`;
  return isLoading ? 'loading' : `${likes} likes, bills: ${rows.map(({ title }) => title).join()}`;
}

function Grants(): string {
  const { value, error } = useGrants(useRing(OPTIONS).ring);
  return `, grants: ${value ? 'open' : error?.code}`;
}

const root = createRoot(document.body.appendChild(document.createElement('main')));
const list = createElement(Bills);

window.routes = {
  go(route) {
    if (!route) return root.render('settings');
    const { mode = 'visible', hasGrants = false } = route;
    root.render([
      createElement(Activity, { key: 'list', mode, children: list }),
      hasGrants && createElement(Grants, { key: 'grants' }),
    ]);
  },
  logOut: () => Tabring.forget({ ...OPTIONS, force: true }),
  sql,
};
