import { expect, test } from 'tabring/testing/playwright';

// For a shorter run: npm test -- --grep-invert @long
const LONG = { tag: '@long' };

const follow = (page, name) => page.getByRole('link', { name, exact: true }).click();
const press = (page, name) => page.getByRole('button', { name }).click();
const sees = (page, text) => expect(page.getByText(text)).toBeVisible();

async function open(person, url) {
  const page = await person.open(url);
  page.on('dialog', dialog => dialog.accept());
  return page;
}

async function addExpense(page, { title, amount, tags, photo }) {
  await press(page, 'Add an expense');
  await page.getByLabel('What for').fill(title);
  await page.getByLabel('Amount').fill(amount);
  await page.getByLabel('Tags').fill(tags);
  if (photo) await page.getByLabel('Photo').setInputFiles(photo);
  await press(page, 'Save');
  await expect(page.getByRole('link', { name: title })).toBeVisible();
  await expect(page.getByRole('button', { name: 'Add an expense' })).toBeFocused();
}

test('the life of a group, from its first expense to its deletion', async ({ net }) => {
  const ann = await open(await net.person({ name: 'Ann' }), '/');
  const bobsPhone = await net.person({ name: 'Bob', serviceWorkers: 'allow' });

  const link = await test.step('Ann creates a group, and leaves', async () => {
    await ann.getByLabel('Name').fill('Lisbon');
    await ann.getByLabel('People').fill('Ann, Bob');
    await press(ann, 'Create group');
    await follow(ann, 'Note');
    await ann.getByLabel('Note').fill('Bring towels.');
    await follow(ann, 'Expenses');
    const photo = { name: 'receipt.png', mimeType: 'image/png', buffer: await ann.screenshot() };
    await addExpense(ann, { title: '<b>Dinner</b>', amount: '19,99', tags: 'food', photo });
    await follow(ann, 'Share');
    const link = await ann.getByLabel('Link').inputValue();
    await net.settled();
    await ann.goto('about:blank');
    return link;
  });

  const bob = await open(bobsPhone, link);
  await test.step('Bob comes alone, and sees the receipt and the note', async () => {
    await follow(bob, '<b>Dinner</b>');
    await expect(bob.getByAltText('Receipt')).toHaveJSProperty('naturalWidth', 390);
    await follow(bob, 'Note');
    await expect(bob.getByLabel('Note')).toHaveText('Bring towels.');
  });

  await test.step('Bob opens the page offline, records a payment, and adds an expense', async () => {
    await bob.waitForFunction(() => navigator.serviceWorker.controller);
    await bobsPhone.offline();
    await bob.context().setOffline(true); // Cuts off the web server too.
    await bob.goto(link.replace('#', '?from=chat#'));
    await follow(bob, 'Settle');
    await sees(bob, 'Bob owes Ann €10.00');
    await press(bob, 'Paid');
    await sees(bob, 'Nobody owes anything.');
    await follow(bob, 'Expenses');
    await addExpense(bob, { title: 'Tram', amount: '6', tags: 'travel' });
    await expect(bob.locator('ring-status ~ article')).toHaveCount(3); // No list hides a problem.
    await follow(bob, '‹ Groups');
    await sees(bob, '2 unsent');
  });

  await test.step('Ann records the same payment, and changes the link', async () => {
    await ann.goto(link);
    await follow(ann, 'Settle');
    await press(ann, 'Paid');
    await sees(ann, 'Nobody owes anything.');
    await sees(ann, 'All changes saved');
    await follow(ann, 'Share');
    await press(ann, 'Change the link');
    await expect(ann.getByLabel('Link')).not.toHaveValue(link);
  });

  await test.step('With the new link, the expense arrives, and the payment counts once', async () => {
    await bob.context().setOffline(false);
    await bobsPhone.online();
    await bob.getByRole('link', { name: 'Lisbon' }).click();
    await sees(bob, 'This link is no longer valid');
    await bob.goto(await ann.getByLabel('Link').inputValue());
    await sees(bob, 'This payment has already been recorded.');
    await follow(ann, 'Expenses');
    await expect(ann.getByRole('article')).toHaveText([/Bob paid Ann/, /Tram/, /Dinner/]);
    await follow(ann, '#travel');
    await expect(ann.getByRole('article')).toHaveText([/Tram/]);
    await follow(ann, 'Settle');
    await sees(ann, 'Bob owes Ann €3.00');
  });

  await test.step('Ann deletes the group, and Bob removes his copy', async () => {
    await follow(ann, 'Share');
    await press(ann, 'Delete the group');
    await sees(bob, 'The data has been deleted');
    await press(bob, 'Leave this group');
    await expect(bob.getByRole('heading', { name: 'New group' })).toBeVisible();
    await expect(bob.getByRole('link')).toHaveCount(0);
  });
});

test('two people work on the same entries, one of them offline', async ({ net }) => {
  const ann = await open(await net.person({ name: 'Ann' }), '/');
  await ann.getByLabel('Name').fill('Porto');
  await ann.getByLabel('People').fill(' Ann , ann, Bob');
  await press(ann, 'Create group');
  await addExpense(ann, { title: 'Hotel', amount: '100 ', tags: '' });
  await follow(ann, 'Settle');
  await press(ann, 'Paid');
  await follow(ann, 'Expenses');
  await addExpense(ann, { title: 'Boat', amount: '40', tags: '' });
  await sees(ann, 'All changes saved');
  const bobsPhone = await net.person({ name: 'Bob' });
  const bob = await open(bobsPhone, ann.url());
  await sees(bob, 'Boat');
  await net.settled();

  await test.step('Bob settles, tags the hotel, and edits the boat', async () => {
    await bobsPhone.offline();
    await follow(bob, 'Settle');
    await sees(bob, 'Bob owes Ann €20.00');
    await press(bob, 'Paid');
    await follow(bob, 'Expenses');
    await bob.setViewportSize({ width: 390, height: 300 }); // Makes the short list scroll.
    for (const title of ['Hotel', 'Boat']) {
      const link = bob.getByRole('link', { name: title, exact: true });
      await link.focus();
      const top = await bob.evaluate(() => scrollY);
      expect(top).toBeGreaterThan(0);
      await link.press('Enter');
      await bob.getByLabel('Tags').fill('trip');
      await press(bob, 'Save');
      await expect(link).toBeFocused();
      expect(await bob.evaluate(() => scrollY)).toBe(top);
    }
    await follow(bob, '‹ Groups');
    await sees(bob, '3 unsent');
  });

  await test.step('Ann corrects the hotel, deletes the other entries, and settles', async () => {
    await ann.getByLabel('You are').fill('Ann');
    await follow(ann, 'Hotel');
    await ann.getByLabel('Amount').fill('180');
    await press(ann, 'Save');
    for (const title of ['Bob paid Ann', 'Boat']) {
      await follow(ann, title);
      await press(ann, 'Delete');
      await expect(ann.getByRole('link', { name: 'Hotel', exact: true })).toBeVisible();
    }
    await follow(ann, 'Settle');
    await sees(ann, 'Bob owes Ann €90.00');
    await press(ann, 'Paid');
    await sees(ann, 'Nobody owes anything.');
    await sees(ann, 'All changes saved');
    await follow(ann, 'Expenses');
  });

  await test.step('Both edits of the hotel stay, and the debt is settled once', async () => {
    await bobsPhone.online();
    await expect(bob.getByText('unsent')).toBeHidden();
    await expect(ann.getByRole('article')).toHaveText([/Bob paid Ann €90/, /Hotel €180.*#trip/]);
    await sees(bob, '2 not saved');
    await bob.reload();
    await follow(bob, 'Porto 2 not saved');
    await sees(bob, 'This payment has already been recorded.');
    await sees(bob, 'Not saved: Boat');
  });

  await test.step('Bob sees who has deleted the boat, and takes that back', async () => {
    await follow(bob, 'History');
    await sees(bob, 'Changed Hotel from €100.00 to €180.00');
    const deletion = bob.getByRole('listitem').filter({ hasText: 'Deleted Boat' });
    await expect(deletion).toContainText('Ann');
    await press(deletion, 'Take back');
    await expect(ann.getByRole('link', { name: 'Boat' })).toBeVisible();
  });

  await test.step('A dismissed edit no longer counts in the list of groups', async () => {
    const dismiss = bob.getByRole('button', { name: 'Dismiss' });
    await dismiss.first().click();
    await expect(dismiss).toHaveCount(1);
    await follow(bob, '‹ Groups');
    await sees(bob, '1 not saved');
  });
});

test('a pasted link opens a group, and leaving it reaches the other tab', LONG, async ({ net }) => {
  const ann = await open(await net.person({ name: 'Ann' }), '/');
  await ann.getByLabel('Name').fill('Faro');
  await ann.getByLabel('People').fill('Ann, Bob');
  await press(ann, 'Create group');
  await addExpense(ann, { title: 'Dentist', amount: '80', tags: '' });
  await sees(ann, 'All changes saved');

  const bobsPhone = await net.person({ name: 'Bob' });
  const bob = await open(bobsPhone, '/');
  await bob.getByLabel('Paste it here').fill('Faro');
  await press(bob, 'Open');
  await sees(bob, 'This is not the link of a group.');
  await bob.getByLabel('Paste it here').fill(` ${ann.url()} `);
  await press(bob, 'Open');
  await sees(bob, 'Dentist');

  const otherTab = await open(bobsPhone, ann.url());
  await sees(otherTab, 'Dentist');
  await follow(bob, 'Share');
  await press(bob, 'Leave this group');
  await expect(bob.getByRole('heading', { name: 'New group' })).toBeVisible();
  await sees(otherTab, 'This group was removed from this device.');
  await expect(otherTab.getByText('Dentist')).toBeHidden();
  const secret = ann.url().split('#/')[1];
  expect(await bob.evaluate(() => JSON.stringify(localStorage))).not.toContain(secret);
});

test('a read-only link shows the expenses, until it is withdrawn', LONG, async ({ net }) => {
  const ann = await open(await net.person({ name: 'Ann' }), '/');
  await ann.getByLabel('Name').fill('Braga');
  await ann.getByLabel('People').fill('Ann, Bob');
  await press(ann, 'Create group');
  await follow(ann, 'Share');
  await press(ann, 'Copy a read-only link');
  const link = await ann.getByLabel('Read-only').inputValue();
  const reader = await open(await net.person({ name: 'Cy' }), link);
  await sees(reader, 'No expenses yet.');

  await follow(ann, 'Expenses');
  const photo = { name: 'receipt.png', mimeType: 'image/png', buffer: await ann.screenshot() };
  await addExpense(ann, { title: 'Museum', amount: '20', tags: '', photo });
  await sees(reader, 'Bob owes Ann €10.00');
  await reader.getByText('Receipt').click();
  await expect(reader.getByAltText('Receipt')).toHaveJSProperty('naturalWidth', 390);
  await expect(reader.locator('button, input')).toHaveText(['Leave this group']);

  await follow(ann, 'Share');
  await press(ann, 'Withdraw the read-only link');
  await sees(reader, 'This link has been withdrawn.');
  await expect(reader.getByText('Museum')).toBeHidden();
  await follow(reader, '‹ Groups');
  await expect(reader.getByRole('link')).toHaveText(/Braga\s+Read only\s+Ask for a new link/);
});

test(
  "a paired phone gets the laptop's groups, and follows a changed link",
  LONG,
  async ({ net }) => {
    const laptop = await open(await net.person({ name: 'Ann' }), '/');
    await laptop.getByLabel('Name').fill('Evora');
    await laptop.getByLabel('People').fill('Ann, Bob');
    await press(laptop, 'Create group');
    await follow(laptop, '‹ Groups');
    await laptop.getByText('Your other devices').click();
    await press(laptop, 'Pair another device');
    const link = await laptop.getByRole('textbox', { name: 'Pairing link' }).inputValue();

    const phone = await open(await net.person({ name: "Ann's phone" }), link);
    await press(phone, 'Pair this device');
    await follow(phone, 'Evora');
    await expect(phone.getByRole('heading', { name: 'Evora' })).toBeVisible();
    const formerLink = phone.url();

    await follow(laptop, 'Evora');
    await follow(laptop, 'Share');
    await press(laptop, 'Change the link');
    await expect(laptop.getByLabel('Link')).not.toHaveValue(formerLink);
    await expect(phone).toHaveURL(await laptop.getByLabel('Link').inputValue());
    await expect(phone.getByRole('heading', { name: 'Evora' })).toBeVisible();
  },
);
