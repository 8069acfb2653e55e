import { expect, test } from 'tabring/testing/playwright';

test('a note that is written offline survives a reload, and arrives later', async ({ net }) => {
  const ann = await net.person({ name: 'Ann' });
  const annsPage = await ann.open('/');
  await net.settled(); // Ann has founded the network.
  const bob = await net.person({ name: 'Bob' });
  const bobsPage = await bob.open('/');
  await net.settled();

  await bob.offline();
  await bobsPage.getByLabel('Note').fill('Buy milk');
  await bobsPage.getByRole('button', { name: 'Add' }).click();
  await expect(bobsPage.getByLabel('Note')).toBeEmpty(); // The note is in the outbox.
  await bobsPage.reload();
  await expect(bobsPage.getByRole('listitem')).toHaveText(['Buy milk']);
  await net.settled();
  await expect(annsPage.getByRole('listitem')).toHaveCount(0);

  await bob.online();
  await net.settled();
  await expect(annsPage.getByRole('listitem')).toHaveText(['Buy milk']);
});
