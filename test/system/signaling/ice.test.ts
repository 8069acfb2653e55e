import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { iceIssuerFrom, type IceEnvironment } from '../../../signaling/ice.ts';
import { temporaryFolder } from '../../support/runner/built.ts';

const SECRET = 'north-wind';
const TURN_URLS = 'turn:c.example';
const NOW_MS = 1_700_000_000_000;

describe('the ICE configuration', () => {
  const folder = temporaryFolder();
  let fileCount = 0;
  const fileWith = (content: string | Buffer): string => {
    const path = join(folder, `secret-${fileCount++}`);
    writeFileSync(path, content);
    return path;
  };

  it('comes from the environment', () => {
    assert.deepEqual(iceIssuerFrom({})(NOW_MS), { iceServers: [] });
    const environment = {
      STUN_URLS: 'stun:a.example:3478, stuns:b.example',
      TURN_URLS: 'turn:c.example?transport=tcp',
      TURN_USERNAME: 'user',
      TURN_CREDENTIAL: 'secret',
    };
    assert.deepEqual(iceIssuerFrom(environment)(NOW_MS), {
      iceServers: [
        { urls: ['stun:a.example:3478', 'stuns:b.example'] },
        { urls: ['turn:c.example?transport=tcp'], username: 'user', credential: 'secret' },
      ],
    });
  });

  it('has credentials that expire, signed with a secret from a variable or a file', () => {
    const sources: IceEnvironment[] = [
      { TURN_SECRET: SECRET },
      ...[SECRET, `${SECRET}\n`, `\uFEFF${SECRET}\r\n`].map(text => ({
        TURN_SECRET_FILE: fileWith(text),
      })),
    ];
    for (const source of sources) {
      const issue = iceIssuerFrom({ ...source, TURN_URLS, TURN_TTL_SECONDS: '600' });
      for (const laterSeconds of [0, 5_000]) {
        const { iceServers, ttlSeconds } = issue(NOW_MS + laterSeconds * 1000);
        const { username = '', credential } = iceServers[0]!;
        assert.equal(ttlSeconds, 600);
        assert.equal(username.split(':')[0], String(1_700_000_600 + laterSeconds));
        assert.equal(credential, createHmac('sha1', SECRET).update(username).digest('base64'));
      }
    }
  });

  it('is refused with the name of the wrong variable, and without the secret', () => {
    const withSecret = { TURN_URLS, TURN_SECRET: SECRET };
    const wrong: [IceEnvironment, RegExp][] = [
      [{ STUN_URLS: 'example.org' }, /STUN_URLS must list URLs .* got "example.org"/],
      [{ TURN_URLS }, /TURN_SECRET.*TURN_USERNAME/],
      [{ TURN_URLS: 'stun:a' }, /TURN_URLS/],
      [{ TURN_SECRET: SECRET }, /TURN_URLS is empty/],
      [{ ...withSecret, TURN_USERNAME: 'user' }, /not both/],
      [{ ...withSecret, TURN_SECRET_FILE: fileWith(SECRET) }, /not both/],
      [{ ...withSecret, TURN_TTL_SECONDS: '1h' }, /TURN_TTL_SECONDS must be/],
      [{ ...withSecret, TURN_TTL_SECONDS: '0' }, /TURN_TTL_SECONDS must be/],
      [{ TURN_URLS, TURN_SECRET_FILE: SECRET }, /TURN_SECRET_FILE cannot be read: ENOENT/],
      [{ TURN_URLS, TURN_SECRET_FILE: folder }, /not a file/],
      [{ TURN_URLS, TURN_SECRET_FILE: fileWith('\n') }, /one line/],
      [{ TURN_URLS, TURN_SECRET_FILE: fileWith(`realm=a\nsecret=${SECRET}`) }, /one line/],
      [{ TURN_URLS, TURN_SECRET_FILE: fileWith(Buffer.from(SECRET, 'utf16le')) }, /UTF-8/],
    ];
    for (const [environment, message] of wrong) {
      assert.throws(
        () => iceIssuerFrom(environment),
        (error: Error) => message.test(error.message) && !error.message.includes(SECRET),
        String(message),
      );
    }
  });
});
