import { expect, test } from 'tabring/testing/playwright';

const editorOf = page => page.getByRole('textbox');

async function type(page, text) {
  await editorOf(page).locator('p').last().click();
  await page.keyboard.press('End');
  await page.keyboard.type(text);
}

test('two people write minutes, and offline text outlives their deletion', async ({ net }) => {
  const ann = await net.person({ name: 'Ann' });
  const bob = await net.person({ name: 'Bob' });
  const anns = await ann.open('/?page=other');
  await net.settled(); // Ann has founded the network.
  const [bobs] = await Promise.all([bob.open('/?name=Bob'), anns.goto('/?name=Ann')]);
  bobs.on('dialog', dialog => dialog.accept());
  await type(anns, 'We met.');
  await expect(editorOf(bobs)).toContainText('We met.');
  await expect(bobs.locator('.collaboration-carets__label')).toHaveText('Ann');
  await net.settled();
  for (const page of [anns, bobs]) await expect(page.getByRole('heading')).toHaveCount(1);

  await bob.offline();
  await type(bobs, ' We agreed.');
  await bobs.reload();
  await expect(editorOf(bobs)).toContainText('We met. We agreed.');
  await anns.getByRole('button', { name: 'Delete the page' }).click();
  await expect(anns.getByRole('main')).toHaveText('This page is deleted.');
  await net.settled();

  await bob.online();
  await expect(bobs.getByRole('main')).toHaveText('This page is deleted.');
  await net.settled();
  await expect(bobs.locator('aside pre')).toHaveText(['Minutes We met. We agreed.']);
  await bobs.getByRole('button', { name: 'Dismiss' }).click();
  await expect(bobs.locator('aside pre')).toHaveCount(0);
});
