// A list is not opened on a ring, so `describeService` does not apply. These are its rules for arguments and closing.
import { expect } from 'chai';
import * as fc from 'fast-check';
import { bitsOfCode, codeOfBits, findSecret } from '../../../src/services/links/codes.ts';
import { LinksError, openLinks } from '../../../src/services/links/index.ts';
import { codeOf, codesOf } from '../../support/errors.ts';
import { AGREE, Device, inWorld } from './world.ts';

const SEEDED = { seed: 1, numRuns: 200 };
const bits = fc.uint8Array({ minLength: 16, maxLength: 16 });

describe('openLinks', () => {
  it('refuses wrong arguments', () =>
    inWorld(async world => {
      const device = new Device(world);
      const { links } = device;
      const secret = await links.create('Lisbon');
      const ring = await device.page.rings.join(links.optionsOf(secret));
      const wrong = undefined as never;

      const calls = [
        () => openLinks(wrong),
        () => openLinks({ network: '', signaling: '/signaling' }),
        () => openLinks({ network: 'trips', signaling: wrong }),
        () => links.subscribe(wrong),
        () => links.create(wrong),
        () => links.add(wrong, secret, 'Lisbon'),
        () => links.add(ring, wrong, 'Lisbon'),
        () => links.add(ring, 'x'.repeat(1_025), 'Lisbon'),
        () => links.add(ring, secret, wrong),
        () => links.add(ring, codeOfBits(new Uint8Array(16)), 'Lisbon'),
        () => links.change(ring),
        () => links.leave(wrong),
        () => links.setName(wrong),
        () => links.import(wrong),
        () => links.import([wrong]),
        () => links.pair(wrong, AGREE),
        () => links.createPasskey(''),
        () => links.forget({ force: 'yes' as never }),
      ];
      for (const call of calls) {
        expect(await codesOf(LinksError)(call), String(call)).to.equal('invalid-argument');
      }
    }));

  it('cuts a long title between characters', () =>
    inWorld(async world => {
      const device = new Device(world);
      await device.links.create(`a${'🙂'.repeat(500)}`);
      expect(device.titles).to.eql([`a${'🙂'.repeat(99)}`]);
    }));

  it('sorts numbers in titles by their value', () =>
    inWorld(async world => {
      const device = new Device(world);
      for (const title of ['Trip 10', 'Trip 2', 'Trip 1']) await device.links.create(title);
      expect(device.titles).to.eql(['Trip 1', 'Trip 2', 'Trip 10']);
    }));

  it('stops its listeners and exchanges when it is closed', () =>
    inWorld(async world => {
      const device = new Device(world);
      await device.links.pairingCode();
      const names: string[] = [];
      device.links.subscribe(({ name }) => names.push(name));
      device.links.setName('Ann');

      await device.links.close();
      const before = device.personalJoinCount;
      device.links.setName('Bob');
      await world.settle();
      expect([names, device.personalJoinCount]).to.eql([['', 'Ann'], before]);
      expect(await codeOf(device.links.pairingCode())).to.equal('aborted');
    }));

  it('keeps nothing on a server, where all visitors share it', () => {
    const links = openLinks({ network: 'trips', signaling: '/signaling' });
    links.setName('Ann');
    expect(openLinks({ network: 'trips', signaling: '/signaling' }).state.name).to.equal('');
  });

  it('starts with an empty list if the stored one is damaged', () =>
    inWorld(async world => {
      const device = new Device(world);
      const [key = ''] = device.stored.keys();
      const isReplaced = (text: string): void => {
        device.stored.set(key, text);
        device.reload();
        expect(device.links.state).to.deep.include({ groups: [], error: null });
      };
      await fc.assert(fc.property(fc.oneof(fc.string(), fc.json()), isReplaced), SEEDED);
    }));
});

describe('a pairing code', () => {
  it('is found in any link, and gives its bits back', async () => {
    const isFound = (given: Uint8Array, url: string): void => {
      const code = findSecret(`See ${url}#/pair/${codeOfBits(given)}/ today`);
      expect(bitsOfCode(code!)).to.eql(given);
    };
    await fc.assert(fc.property(bits, fc.webUrl(), isFound), SEEDED);
  });

  it('is refused if it is cut short or altered', async () => {
    const isRefused = (given: Uint8Array, at: number, text: string): void => {
      const code = codeOfBits(given);
      const altered = code.slice(0, at) + text + code.slice(at + 1);
      for (const damaged of [code.slice(0, at), altered].filter(each => each !== code)) {
        expect(() => bitsOfCode(damaged)).to.throw(LinksError, 'cut short or altered');
      }
    };
    await fc.assert(fc.property(bits, fc.nat(45), fc.string(), isRefused), SEEDED);
  });
});
