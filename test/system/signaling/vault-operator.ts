import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { blobNameOf, recordOf } from '../../../scripts/lab/vault-client.ts';
import { hashOf } from '../../../signaling/vaults/files.ts';
import {
  checkVaults,
  deleteVault,
  listVaults,
} from '../../../signaling/vaults/operator/commands.ts';
import { copyVaults } from '../../../signaling/vaults/operator/copy.ts';
import { withSource } from '../../../signaling/vaults/operator/open-source.ts';
import { Vaults } from '../../../signaling/vaults/vaults.ts';
import { TAG_BYTES } from '../../../src/runtime/vault/frames.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { OLD } from './vault-access.ts';
import { A, B, DURABLE, fill, logIn, NEXT, storageAt, type NewPlace } from './vault-conformance.ts';

const HOME = hashOf('home');
const imageAt = (place: string) => withSource(place, source => source.read(HOME));

/** What the operator's commands do beside a server with this kind of storage. */
export function describeOperator(name: string, newPlace: NewPlace): void {
  describe(`the commands for vaults in ${name}`, () => {
    it('read a log with all blobs that it names, while it is compacted', async t => {
      const place = await newPlace();
      const log = await fill(await logIn(await storageAt(t, place)));
      // Each compaction writes a blob, names it in a record, and deletes what came before.
      const compact = async (round: number): Promise<void> => {
        await log.append(Buffer.from(blobNameOf(round - 1)), { ...DURABLE, beginsSegment: true });
        await log.putBlob(blobNameOf(round), NEXT);
        await log.append(Buffer.from(blobNameOf(round)), DURABLE);
        await log.deleteBlobs([blobNameOf(round - 1)]);
        await log.trim(log.last - 1);
      };
      await compact(0);
      const state = { isDone: false };
      const write = async (): Promise<void> => {
        for (let round = 1; round <= 40; round++) await compact(round);
      };
      const read = () =>
        withSource(place, async source => {
          while (!state.isDone) {
            const confirmed = log.last;
            const { origin, records, blobs } = (await source.read(HOME))!;
            assert.ok(origin!.first + records.length > confirmed);
            assert.ok(blobs.has(String(records.at(-1))));
          }
        });
      await Promise.all([write().finally(() => (state.isDone = true)), read()]);
    });

    it("replace a backup, but not after a failure, and never a server's storage", async t => {
      const [place, backup] = [await newPlace(), temporaryFolder()];
      const storage = await storageAt(t, place);
      await assert.rejects(copyVaults(place, backup), /has no vaults/);
      const [log, other] = [
        await fill(await logIn(storage)),
        await fill(await logIn(storage, 'other')),
      ];
      await copyVaults(place, backup);
      fs.writeFileSync(join(backup, 'notes'), '');
      await log.append(NEXT, DURABLE);
      await log.files.put(A + A, NEXT);
      await assert.rejects(copyVaults(place, backup), /pass --replace/);
      const copied = fs.readdirSync(backup).sort();
      for (const day of [1, 2]) await other.age(day, 0);
      assert.equal((await copyVaults(place, backup, { replaces: true })).kept, 1);
      assert.deepEqual(fs.readdirSync(backup).sort(), copied);
      const longAgo = new Date(Date.now() - 31 * 86_400_000);
      for (const name of copied) fs.utimesSync(join(backup, name), longAgo, longAgo);
      assert.deepEqual(await copyVaults(place, backup, { replaces: true }), {
        vaults: 1,
        bytes: 600,
      });
      assert.deepEqual(fs.readdirSync(backup).sort(), [HOME, 'tabring-backup', 'notes'].sort());
      const whole = await imageAt(place);
      assert.deepEqual(await imageAt(backup), whole);

      await log.append(NEXT, DURABLE);
      await (await fill(other)).putBlob(A, new Uint8Array());
      await assert.rejects(
        copyVaults(place, backup, { replaces: true }),
        /1 of 2 .*\n.*has 0 bytes/,
      );
      assert.deepEqual(await imageAt(backup), whole);
      await other.delete();

      // A run was killed while it moved its vaults into place.
      fs.mkdirSync(join(backup, 'tabring-incoming-complete'));
      fs.renameSync(join(backup, HOME), join(backup, 'tabring-incoming-complete', HOME));
      assert.deepEqual(await imageAt(backup), whole);
      await copyVaults(place, backup, { replaces: true });
      assert.deepEqual(await imageAt(backup), await imageAt(place));

      await assert.rejects(copyVaults(backup, place, { replaces: true }), /--replace needs/);
      await (await storageAt(t, backup)).close();
      await assert.rejects(copyVaults(place, backup, { replaces: true }), /a server's storage/);
      await log.confirm();
    });

    it('check the chain of records, the names of blobs and the sizes of pieces', async t => {
      const place = await newPlace();
      const log = await logIn(await storageAt(t, place));
      await assert.rejects(checkVaults(place), /has no vaults/);
      const tag = NEXT.subarray(-TAG_BYTES);
      await log.replace(NEXT, { isEnd: false, format: 2 });
      await log.append(Buffer.concat([tag, recordOf(2, 84)]), DURABLE);
      await log.putBlob(tag.toString('hex'), NEXT);
      await log.files.put(A + A, recordOf(3, 4_124));
      assert.deepEqual(await checkVaults(place), { vaults: 1, bytes: 4_424 });
      await log.files.put(A + B, NEXT);
      await assert.rejects(checkVaults(place), /piece \w+ has 100 bytes/);
      await log.putBlob(A, NEXT);
      await assert.rejects(checkVaults(place), /blob \w+ does not match/);
      await log.append(NEXT, DURABLE);
      await assert.rejects(checkVaults(place), /record 3 does not follow/);
    });

    it('delete a vault, whose silent tab the server then dismisses', async t => {
      const [place, id, frames] = [await newPlace(), hashOf(OLD.token), [] as object[]];
      const vaults = await Vaults.open(place, { onError: error => assert.ifError(error) });
      t.after(() => vaults.close());
      const tab = { ...OLD, send: (frame: object) => frames.push(frame) };
      const listed = async () =>
        (await listVaults(place)).map(one => [one.id, one.state, one.fileBytes]);
      await vaults.visit(OLD, tab, async server => {
        await server.receive(tab, { type: 'renew', rank: 0, note: null });
        await server.receive(tab, { type: 'replace', id: 0, term: 1, record: NEXT, isEnd: false });
        await server.receive(tab, { type: 'putPiece', id: 1, name: A + A, bytes: NEXT });
        assert.deepEqual(await listed(), [[id, 'used', 100]]);
        await assert.rejects(deleteVault(place, HOME), /no vault with the id/);
        await deleteVault(place, id);
        assert.deepEqual(await listed(), [[id, 'deleted', 0]]);
        await vaults.survey();
        assert.match(JSON.stringify(frames.at(-1)), /vault-deleted/);
      });
      assert.deepEqual(vaults.status, { vaults: 0, vaultBytes: 0, vaultFileBytes: 0 });
    });
  });
}
