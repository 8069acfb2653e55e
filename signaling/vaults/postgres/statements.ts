import { READ_BYTES } from '../../../src/runtime/vault/frames.ts';
import { SYNCHRONOUS } from './database.ts';

/** With the clock in it, a fence does not repeat after the database was restored from a backup. */
export const NEXT_FENCE =
  'greatest(fence + 1, (extract(epoch from clock_timestamp()) * 1e6)::bigint)';

/** This process has the vault `$1` under the fence `$2`, and the generation `$3` is its log or is staged. */
export const OURS = 'v.id = $1 and v.fence = $2 and $3 in (v.generation, v.staged)';

/** The record `$4` of that generation exists. It does not after a failover to a replica that lagged. */
export const HAS_RECORD = `($4::bigint is null or exists (
  select from tabring_records r where (r.vault, r.generation, r.number) = (v.key, $3, $4)))`;

/** The generation `$2` of the vault `$1`, or its log. Blobs never change, so any process may read them. */
const BLOBS_OF = 'v.id = $1 and coalesce($2, v.generation) in (v.generation, v.staged)';

/** Appends the record `$6` as number `$5`, and adds `$7` and `$8` to the vault's bytes and cost. */
export const APPEND = `with vault as (
    update tabring_vaults v set bytes = v.bytes + $7, cost = cost + $8, written_at = now()
    where ${OURS} and ${HAS_RECORD} returning v.*
  ), record as (insert into tabring_records select key, $3, $5, $6 from vault)
  select *, ${SYNCHRONOUS} from vault`;

/** The records from number `$4` on. */
export const READ = `select number, bytes from (
    select number, r.bytes, sum(length(r.bytes)) over (order by number) - length(r.bytes) as before
    from tabring_vaults v join tabring_records r on (r.vault, r.generation) = (v.key, $3)
    where ${OURS} and number between $4 and $4 + 4095
  ) as records where before < ${READ_BYTES} order by number`;

/**
 * Adds the blob `$4` under the name `$3`, unless the fence `$7` is given and outdated, or the tokens are no longer `$8`.
 * If the blob is new, adds `$5` and `$6` to the vault's bytes and cost.
 */
export const PUT_BLOB = `with vault as (
    select key, generation from tabring_vaults v where ${BLOBS_OF} and fence = coalesce($7, fence) and tokens = $8
    for no key update
  ),
  blob as (
    insert into tabring_blobs select key, coalesce($2, generation), $3, $4 from vault on conflict do nothing returning 1
  )
  update tabring_vaults v set bytes = bytes + $5 * added, cost = cost + $6 * added, written_at = now()
  from vault, (select count(*) as added from blob) as blobs where v.key = vault.key returning v.*, ${SYNCHRONOUS}`;

export const BLOBS = `tabring_vaults v join tabring_blobs b
  on (b.vault, b.generation) = (v.key, coalesce($2, v.generation)) where ${BLOBS_OF}`;
