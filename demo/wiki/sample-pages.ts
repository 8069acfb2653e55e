import type { Wiki } from './collections.ts';
import { FIRST_PAGE } from './routes.ts';
import { newSaveName, writePage } from './save.ts';

export const SAMPLE_PAGES: Readonly<Record<string, string>> = {
  [FIRST_PAGE]: `This wiki is stored in the browser tabs that have it open, including this one. There is no server behind it and no account: everyone who opens this address can read and write.

# Try it
1. Open this page in a second tab.
2. Go to the [[Sandbox]] in both tabs, edit it in one, and watch the other.
3. Edit it in both tabs at once. Changes to different sentences are merged.

# Read on
- [[Formatting]] lists the markup.
- [[Replicas]] explains where the pages are stored.
- [[Transactions]] explains what happens when you save.`,

  Sandbox: `Change anything on this page. Every revision stays in its history.

Tea is better than coffee. Mountains are better than beaches.

A link to a page that does not exist yet, such as [[My first page]], lets you write it.

[[category:Help]]`,

  Formatting: `Write **bold** with two stars, *italics* with one, and \`code\` between backquotes.

# Links
- \`[[Sandbox]]\` links to the [[Sandbox]].
- \`[[Sandbox|try it]]\` gives the link another text: [[Sandbox|try it]].
- \`[[category:Help]]\` adds a page to a category.

# Headings and lists
Start a line with \`#\` for a heading, \`-\` for a list, or \`1.\` for a numbered list.

[[category:Help]]`,

  Replicas: `Each page has six replicas, stored in the IndexedDB of the browsers that joined first. Other browsers keep a standby copy. When an owner leaves, the others replace its replicas.

A page can be read and saved while a **majority of its replicas** is online. Otherwise the wiki waits for the missing tabs. See also [[Transactions]].

[[category:How it works]]`,

  Transactions: `Saving a page writes its text, a new revision and its links in one transaction. Either all of it is stored or none, even if this tab crashes in the middle.

The tabs that hold the [[Replicas|replicas]] vote on each transaction. If another tab saved the page first, the two texts are merged and saved again.

[[category:How it works]]`,
};

/**
 * Writes the sample pages into an empty wiki, in one transaction. When several tabs do this at once, one commits; the
 * others run again, find a page, and write nothing.
 */
export async function addSamplePages(wiki: Wiki): Promise<void> {
  // This read also works offline, from the local copy.
  const { rows } = await wiki.pages.where({}).page({ size: 1 });
  if (rows.length > 0) return;
  await wiki.ring.transaction(async tx => {
    if (await wiki.pages.in(tx).where({}).first()) return;
    const draft = { base: 0, author: 'tabring', note: 'Sample page', save: newSaveName() };
    const pages = Object.entries(SAMPLE_PAGES);
    await Promise.all(pages.map(([title, text]) => writePage(wiki, tx, { ...draft, title, text })));
  });
}
