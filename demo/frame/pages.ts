export interface DemoPage {
  /** The page's folder, relative to the root of the site; empty for the first page. */
  readonly path: string;
  /** Its name in the navigation. */
  readonly name: string;
  /** Whether its tabs join a real ring. Only such pages show a status and invite other tabs. */
  readonly isLive: boolean;
}

/** All pages, in the order of the navigation. A new page needs a line here and a folder with an `index.html`. */
export const PAGES: readonly DemoPage[] = [
  { path: '', name: 'Live ring', isLive: true },
  { path: 'demo/bank/', name: 'Bank', isLive: true },
  { path: 'demo/wiki/', name: 'Wiki', isLive: true },
  { path: 'demo/tasks/', name: 'Task board', isLive: true },
  { path: 'demo/vouchers/', name: 'Vouchers', isLive: true },
  { path: 'demo/shop/', name: 'Shop', isLive: true },
  { path: 'demo/meters/', name: 'Meters', isLive: true },
  { path: 'demo/live/', name: 'Video', isLive: true },
  { path: 'demo/drive/', name: 'Drive', isLive: true },
  { path: 'demo/control/', name: 'Control room', isLive: true },
  { path: 'demo/simulation/', name: 'Simulation', isLive: false },
];
