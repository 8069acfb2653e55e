export const GROUPS = ['The ring', 'Applications', 'Self-management'] as const;

export interface DemoPage {
  /** The page's folder, relative to the root of the site; empty for the first page. */
  readonly path: string;
  /** Its name in the navigation. */
  readonly name: string;
  readonly group: (typeof GROUPS)[number];
  /** What the page shows, in one sentence. */
  readonly summary: string;
  /** What to do first. It follows the summary at the top of a page that has no introduction of its own. */
  readonly firstAction?: string;
  /** Whether all its tabs join a real ring. Only such pages show a status and invite other tabs. */
  readonly isLive: boolean;
}

/** All pages, in the order of the navigation. A new page needs a line here and a folder with an `index.html`. */
export const PAGES: readonly DemoPage[] = [
  {
    path: '',
    name: 'Live ring',
    group: 'The ring',
    summary: 'Tabs race for a seat in a theatre, and exactly one gets it.',
    isLive: true,
  },
  {
    path: 'demo/bank/',
    name: 'Bank',
    group: 'The ring',
    summary: 'Transfers between accounts are transactions, so the total never changes.',
    firstAction: 'Add tabs or peers, and move money.',
    isLive: true,
  },
  {
    path: 'demo/simulation/',
    name: 'Simulation',
    group: 'The ring',
    summary: 'Hundreds of simulated tabs come and go, split into rings and merge again.',
    isLive: false,
  },
  {
    path: 'demo/wiki/',
    name: 'Wiki',
    group: 'Applications',
    summary: 'A wiki with history and search, which also works offline.',
    firstAction: 'Press Edit, and change this page.',
    isLive: true,
  },
  {
    path: 'demo/tasks/',
    name: 'Task board',
    group: 'Applications',
    summary: 'A React board that all tabs share, with undo and offline edits.',
    firstAction: 'Add a card.',
    isLive: true,
  },
  {
    path: 'demo/rooms/',
    name: 'Rooms',
    group: 'Applications',
    summary: 'Invited people book rooms, under rules that the host’s tab enforces.',
    firstAction: 'Open a guest’s window.',
    isLive: false,
  },
  {
    path: 'demo/vouchers/',
    name: 'Vouchers',
    group: 'Applications',
    summary: 'Vouchers move from desk to desk, and each is paid exactly once.',
    firstAction: 'Follow one to its payment.',
    isLive: true,
  },
  {
    path: 'demo/shop/',
    name: 'Shop',
    group: 'Applications',
    summary: 'A checkout changes the cart, the stock and the orders together, or not at all.',
    firstAction: 'Put a product into your cart.',
    isLive: true,
  },
  {
    path: 'demo/meters/',
    name: 'Meters',
    group: 'Applications',
    summary: 'All tabs share a queue of meter readings, and bill each one once.',
    isLive: true,
  },
  {
    path: 'demo/live/',
    name: 'Video',
    group: 'Applications',
    summary: 'One tab broadcasts, and its viewers relay the video to each other.',
    firstAction: 'Start a broadcast, then open another tab.',
    isLive: true,
  },
  {
    path: 'demo/drive/',
    name: 'Drive',
    group: 'Applications',
    summary: 'Shared files that the browsers of this network keep for each other.',
    firstAction: 'Drop a file below.',
    isLive: true,
  },
  {
    path: 'demo/control/',
    name: 'Control room',
    group: 'Self-management',
    summary: 'Feedback loops notice problems in the ring and repair them.',
    isLive: true,
  },
];
