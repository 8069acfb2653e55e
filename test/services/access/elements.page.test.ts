import { expect } from 'chai';
import type { Client, InviteOptions } from '../../../src/services/access/client/index.ts';
import {
  invitationIn,
  invitationLink,
  RingInvitation,
  RingPeople,
} from '../../../src/services/access/elements/index.ts';
import { serve, type Gateway } from '../../../src/services/access/gateway/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { join, leaveAll } from '../../api/rings.ts';
import { until } from '../collections/tasks.ts';

describe('the elements of a client', () => {
  const { href } = location;
  let gateway: Gateway;
  let element: RingInvitation | RingPeople;

  const all = <T extends HTMLElement = HTMLInputElement>(selector: string): T[] => [
    ...element.renderRoot.querySelectorAll<T>(selector),
  ];
  const text = (): string => element.renderRoot.textContent.replaceAll(/\s+/g, ' ').trim();
  const shows = (part: string) =>
    until(
      () => text().includes(part),
      () => `"${part}" is not in "${text()}"`,
    );
  const connect = () => gateway.connect({ device: crypto.randomUUID() });
  const follow = (secret: string): void => location.replace(invitationLink(href, secret));

  async function press(name: string): Promise<HTMLElement> {
    const find = () =>
      all('button').find(each => (each.ariaLabel ?? each.textContent.trim()).startsWith(name));
    await until(
      () => find() !== undefined,
      () => `no button "${name}" in "${text()}"`,
    );
    const button = find()!;
    button.focus();
    button.click();
    return button;
  }

  async function admitted(options: InviteOptions): Promise<Client> {
    const client = await connect();
    await client.accept(await gateway.invite(options));
    return client;
  }

  function mount<T extends typeof element>(created: T, client: Client): T {
    element = document.body.appendChild(created);
    element.client = client;
    return created;
  }

  beforeEach(async () => {
    const ring = await join({ network: `elements-${crypto.randomUUID()}`, store: 'memory' });
    // The ring has no signaling server, which the gateway reports.
    gateway = await serve(ring, {
      rules: [],
      groups: { create: 'reader', newcomers: true },
      onError: error => void expect(error).to.include({ code: 'unreachable' }),
    });
    await gateway.create();
  });
  afterEach(() => {
    element.remove();
    history.replaceState(null, '', href);
    return leaveAll();
  });

  describe('<ring-invitation>', () => {
    it('accepts only from its button, once, and takes the secret out of the URL', async () => {
      const client = await connect();
      const accept = client.accept.bind(client);
      let count = 0;
      client.accept = secret => (count++, accept(secret));
      follow((await gateway.invite({ level: 'reader' })).secret);
      mount(new RingInvitation(), client);
      await shows('You are invited');
      expect([await gateway.people.list(), count]).to.deep.equal([[], 0]);
      (await press('Accept')).click();
      await until(() => location.href === href && text() === '');
      expect([client.user.level, count]).to.deep.equal(['reader', 1]);
    });

    it('explains a used, an expired and an incomplete link', async () => {
      const expired = await gateway.invite({ level: 'reader', expiresInMs: 1 });
      const used = await gateway.invite({ level: 'reader' });
      await (await connect()).accept(used);
      await until(async () => (await gateway.people.invitations()).length === 0);
      mount(new RingInvitation(), await connect());
      await shows('open an invitation link');
      for (const secret of [used.secret, expired.secret, 'abc']) {
        follow(secret);
        await until(() => all('[part=notice]').length === 0);
        await press('Accept');
        await shows('Ask for a new one');
      }
    });

    it('leaves a link unused on a device that has joined', async () => {
      mount(new RingInvitation(), await admitted({ level: 'reader' }));
      follow((await gateway.invite({ level: 'admin' })).secret);
      await press('Dismiss');
      await until(() => text() === '');
      expect(await gateway.people.invitations()).to.have.length(1);
    });

    it('shows a removal, and lets the device start anew with another link', async () => {
      const client = await gateway.connect();
      const { id } = await client.accept(await gateway.invite({ level: 'reader' }));
      mount(new RingInvitation(), client).addEventListener('forgotten', event => {
        event.preventDefault();
        void gateway.connect().then(fresh => (element.client = fresh));
      });
      await gateway.people.remove(id!);
      await shows('Your access was removed');
      follow((await gateway.invite({ level: 'writer' })).secret);
      await press('Delete and start anew');
      await press('Accept');
      await until(() => element.client?.user.level === 'writer');
    });

    it('names the unsent edits of a removed device, and discards them only when asked again', async () => {
      const client = await admitted({ level: 'writer' });
      let isForgotten = false;
      mount(new RingInvitation(), client).addEventListener('forgotten', event => {
        event.preventDefault();
        isForgotten = true;
      });
      await collection(client, 'notes', { offline: true, onError: () => {} }).insert({ id: 'a' });
      await gateway.people.remove(client.user.id!);
      follow((await gateway.invite({ level: 'writer' })).secret);

      await press('Delete and start anew');
      await shows('1 change on this device was not saved: notes.insert');
      expect([isForgotten, client.user.isRemoved]).to.deep.equal([false, true]);

      await press('Discard and start anew');
      await until(() => isForgotten);
    });
  });

  describe('<ring-people>', () => {
    const link = (): string => all('[part=link] input')[0]!.value;

    it('creates one link for a double click, and shows the name as text', async () => {
      const people = mount(new RingPeople(), await admitted({ level: 'admin' }));
      people.link = '/club?a=1#old';
      await shows('admin, you');
      all('[name=label]')[0]!.value = '<i>Treasurer</i>';
      all('[part=invite] select')[0]!.value = 'reader';
      (await press('Invite')).click();
      await shows('The link works once');
      expect(link()).to.match(/\/club\?a=1#invitation=\w{64}$/);
      expect(all('[part=invitations] li')).to.have.length(1);
      await (await connect()).accept(invitationIn(link())!);
      await shows('<i>Treasurer</i> reader'); // Without `refresh`.
      expect(all('i, [part=link], [part=invitations] li')).to.have.length(0);
    });

    it('changes a level, withdraws an invitation, and removes only after a confirmation', async () => {
      const other = await admitted({ level: 'writer', label: 'Treasurer' });
      await gateway.invite({ level: 'reader', expiresInMs: null });
      mount(new RingPeople(), await admitted({ level: 'admin' }));
      await press('Withdraw');
      await shows('was withdrawn');
      expect(await gateway.people.invitations()).to.deep.equal([]);
      await press('Remove Treasurer');
      await press('Cancel');
      all('li select')[0]!.value = 'reader';
      await press('Set level');
      await shows('Treasurer is now reader');
      await until(() => other.user.level === 'reader');
      await press('Remove Treasurer');
      await press('Remove for good');
      await shows('Treasurer was removed');
      await until(
        () => other.user.isRemoved && element.shadowRoot?.activeElement?.role === 'status',
      );
      expect(all('[part=people] > li')).to.have.length(1);
    });

    it('lets another person add and remove only their own devices', async () => {
      await admitted({ level: 'admin' });
      const [client, second] = [await admitted({ level: 'reader' }), await connect()];
      const people = mount(new RingPeople(), client);
      await press('Add a device');
      await shows('The link works once');
      expect([all('[part=people] > li').length, all('select').length]).to.deep.equal([1, 0]);
      expect(await second.accept(invitationIn(link())!)).to.deep.equal(client.user);
      await people.refresh();
      await press('Remove Device');
      await press('Remove for good');
      await until(() => second.user.isRemoved);
      await shows('1 device');
    });

    it('searches a long list, and hides it from an admin who is demoted or removed', async () => {
      for (let i = 0; i < 11; i++) await admitted({ level: 'reader', label: `Seat ${i}` });
      const client = await admitted({ level: 'admin' });
      mount(new RingPeople(), client);
      await shows('Showing 10 of 12 people');
      Object.assign(all('[type=search]')[0]!, { value: 'seat 9' }).dispatchEvent(
        new Event('input'),
      );
      await shows('Seat 9');
      await gateway.people.setLevel(client.user.id!, 'reader');
      await shows('reader, you');
      expect(text()).not.to.include('Seat');
      await gateway.people.remove(client.user.id!);
      await until(() => text() === '');
    });

    it('manages one group, whose link a person of the network accepts', async () => {
      const [ann, bob] = [await admitted({ level: 'reader' }), await admitted({ level: 'admin' })];
      const [{ id }, other] = [await ann.groups.create(), await ann.groups.create()];
      const people = Object.assign(mount(new RingPeople(), ann), { group: id });
      await shows('admin, you');
      all('[name=label]')[0]!.value = 'Tenor';
      await press('Invite');
      await shows('The link works once');
      follow(invitationIn(link())!);
      mount(new RingInvitation(), bob);
      await shows('You are invited to a group');
      await press('Accept');
      await until(() => bob.user.groups[id] === 'writer' && text() === '');
      element.remove();
      element = people;
      await people.refresh();
      await shows('Tenor writer');
      await press('Leave');
      await press('Leave the group');
      await shows('Make another member an admin first');
      all('li select')[0]!.value = 'reader';
      await press('Set level');
      await shows('Tenor is now reader');
      people.group = other.id;
      await until(() => all('[part=people] > li').length === 1 && !text().includes('Tenor'));
      people.group = id;
      await press('Remove Tenor');
      await press('Remove from the group');
      await until(() => Object.keys(bob.user.groups).length === 0);
      expect(bob.user).to.include({ level: 'admin', isRemoved: false });
    });

    it('lets a member see the others and leave, and shows an outsider nothing', async () => {
      const [ann, newcomer] = [await admitted({ level: 'reader' }), await connect()];
      const { id } = await ann.groups.create();
      await newcomer.accept(await ann.groups.invite(id, { level: 'writer' }), { name: 'Nia' });
      const people = mount(new RingPeople(), newcomer);
      await shows('Nia only in groups, you');
      people.setAttribute('group', id);
      await shows('Nia writer, you');
      expect([all('[part=people] > li').length, all('button').length]).to.deep.equal([2, 1]);
      await press('Leave');
      await press('Leave the group');
      await until(() => text() === '');
    });

    it('shows why a call has failed, and offers none without a gateway', async () => {
      const other = await admitted({ level: 'reader', label: 'Treasurer' });
      mount(new RingPeople(), await admitted({ level: 'admin' }));
      await shows('Treasurer');
      const form = all<HTMLFormElement>('li form')[1]!;
      await gateway.people.remove(other.user.id!);
      form.dispatchEvent(new SubmitEvent('submit', { cancelable: true }));
      await shows('no person has this id');
      await gateway.close();
      await shows('only while online');
      expect(all('button:enabled')).to.have.length(0);
    });
  });
});
