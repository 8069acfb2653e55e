import { expect } from 'chai';
import { testNetwork } from 'tabring/testing/page';
import { NoteList } from './note-list.js';

let net;
beforeEach(async () => (net = await testNetwork()));
afterEach(async () => {
  for (const list of document.querySelectorAll('note-list')) list.remove();
  await net.close();
});

async function listOf(person) {
  const list = document.body.appendChild(new NoteList());
  list.ring = await person.join({ network: 'notes' });
  return list.shadowRoot;
}

it('delivers a note that is written offline', async () => {
  const ann = await net.person({ name: 'Ann' });
  const bob = await net.person({ name: 'Bob' });
  const annsList = await listOf(ann);
  const bobsList = await listOf(bob);
  await net.settled();

  await bob.offline();
  bobsList.querySelector('input').value = 'Buy milk';
  bobsList.querySelector('button').click();
  await net.settled();
  expect(bobsList.textContent).to.contain('Buy milk');
  expect(annsList.textContent).not.to.contain('Buy milk');

  await bob.online();
  await net.settled();
  expect(annsList.textContent).to.contain('Buy milk');
}).timeout(20_000);
