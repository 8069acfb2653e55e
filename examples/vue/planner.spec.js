import { readFile } from 'node:fs/promises';
import { expect, test } from 'tabring/testing/playwright';

const button = (page, name) => page.getByRole('button', { name, exact: true });
const line = page => page.getByRole('article', { name: 'Early' }).getByRole('listitem');

async function join(net, name, link) {
  const person = await net.person({ name });
  const page = await person.open(link);
  await button(page, 'Accept the invitation').click();
  return { person, page };
}

async function saveName(page, name) {
  await page.getByLabel('Your name').fill(name);
  await button(page, 'Save name').click();
}

/** Ann plans a shift with one place for her team, and invites Bob. */
async function setUp(net) {
  const office = await (await net.person({ name: 'Office' })).open('/office.html');
  await office.getByLabel('Secret').fill('a secret for this test');
  await button(office, 'Open the office').click();
  const ann = await join(net, 'Ann', await office.getByLabel('Link').inputValue());
  const { page } = ann;
  await page.getByLabel('New team').fill('Kitchen');
  await button(page, 'Create team').click();
  await saveName(page, 'Ann');
  await page.getByLabel('Shift', { exact: true }).fill('Early');
  await page.getByLabel('Day').fill('2027-01-04');
  await page.getByLabel('Places').fill('1');
  await button(page, 'Add shift').click();
  await page.getByText('Members', { exact: true }).first().click();
  await page.locator('[part=invite] select').selectOption('writer');
  await page.locator('[part=invite] button').click();
  const bob = await join(net, 'Bob', await page.locator('[part=link] input').inputValue());
  await saveName(bob.page, 'Bob');
  await net.settled();
  return { ann, bob };
}

test('someone who signs up offline for the last place waits, and moves up later', async ({
  net,
}) => {
  const { ann, bob } = await setUp(net);
  await bob.person.offline();
  await button(bob.page, 'Sign up').click();
  await expect(line(bob.page)).toHaveText(['Bob']);
  await button(ann.page, 'Sign up').click();
  await net.settled();
  await expect(ann.page.getByText('You got a place.')).toBeVisible();

  await bob.person.online();
  await net.settled();
  await expect(bob.page.getByText('The shift was full.')).toBeVisible();
  await expect(line(ann.page)).toHaveText(['Ann', 'Bob (waiting)']);

  await button(ann.page, 'Withdraw').click();
  await saveName(bob.page, 'Robert');
  await net.settled();
  await expect(line(ann.page)).toHaveText(['Robert']);
  await bob.person.offline();
  await bob.page.reload();
  await expect(line(bob.page)).toHaveText(['Robert']);
});

test('a member downloads a plan, and does not see other teams', async ({ net }) => {
  const { ann, bob } = await setUp(net);
  const buffer = Buffer.alloc(2e6, 'plan');
  await ann.page
    .getByLabel('Attach a plan')
    .setInputFiles({ name: 'plan.txt', mimeType: 'text/plain', buffer });
  await expect(button(ann.page, 'Download plan.txt')).toBeVisible();
  await ann.page.getByLabel('New team').fill('Garden');
  await button(ann.page, 'Create team').click();
  await expect(ann.page.getByRole('heading', { name: 'Garden' })).toBeVisible();
  await net.settled();

  const download = bob.page.waitForEvent('download');
  await button(bob.page, 'Download plan.txt').click();
  expect(buffer.equals(await readFile(await (await download).path()))).toBe(true);
  await expect(bob.page.getByText('Garden')).toHaveCount(0);
});
