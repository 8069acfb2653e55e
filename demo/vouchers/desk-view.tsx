import type { PeerId } from 'tabring';
import { peerColour, peerName } from 'tabring/elements';
import { refTo, type Space } from 'tabring/objects';
import { useObject } from 'tabring/react';
import { euros } from '../frame/words.ts';
import { deskOf, type Stage } from './desk.ts';
import { Voucher } from './voucher.ts';

export interface OfficeProps {
  readonly space: Space;
  /** Shows the error of an action, if it has one. */
  readonly run: (action: Promise<unknown>) => void;
}

export const DESK_NAMES: Readonly<Record<Stage, string>> = {
  employee: 'Employee',
  manager: 'Manager',
  payment: 'Payment',
  archive: 'Archive',
};

/** The buttons of each stage, and the methods that they call. */
const STEPS = {
  employee: [['Submit', 'submit']],
  manager: [
    ['Approve', 'approve'],
    ['Send back', 'sendBack'],
  ],
  payment: [['Pay', 'pay']],
  archive: [],
} as const;

/** Each card follows an object, so a long tray is cut off. */
const CARD_COUNT_MAX = 12;

export function DeskView({ space, run, stage }: OfficeProps & { readonly stage: Stage }) {
  const { state, view } = useObject(space, deskOf(stage));
  const tray = (stage === 'archive' ? state?.tray.toReversed() : state?.tray) ?? [];
  const host = view?.host;
  return (
    <section aria-label={DESK_NAMES[stage]}>
      <div className="head">
        <h2>{DESK_NAMES[stage]}</h2>
        {host && host !== space.ring.id && (
          <button
            className="button quiet"
            onClick={() => run(space.move(deskOf(stage), space.ring.id))}
          >
            Move here
          </button>
        )}
      </div>
      <p className="place">
        {host ? (
          <>
            Desk in <TabName space={space} peer={host} />
          </>
        ) : (
          'Opening…'
        )}
      </p>
      <ul>
        {tray.slice(0, CARD_COUNT_MAX).map(({ name }) => (
          <Card key={name} {...{ space, run, stage }} number={name} />
        ))}
      </ul>
      {state && tray.length === 0 && <p className="hint">No vouchers.</p>}
      {tray.length > CARD_COUNT_MAX && <p className="hint">{tray.length - CARD_COUNT_MAX} more.</p>}
    </section>
  );
}

/** Its buttons work in every tab: a call finds the voucher wherever it is. */
function Card({ space, run, stage, number }: OfficeProps & { stage: Stage; number: string }) {
  const { object, state, view } = useObject(space, refTo(Voucher, number));
  if (!object || state?.stage !== stage) return null;
  return (
    <li className="card" aria-label={`Voucher ${number}`}>
      <p className="claim">
        <b>{state.purpose}</b> <span>{euros(state.cents)}</span>
      </p>
      <p className="place">
        No. {number}{' '}
        {view?.host && (
          <>
            in <TabName space={space} peer={view.host} />
          </>
        )}
      </p>
      {STEPS[stage].map(([label, method], i) => (
        <button
          key={method}
          className={i === 0 ? 'button' : 'button quiet'}
          onClick={() => run(object[method]())}
        >
          {label}
        </button>
      ))}
    </li>
  );
}

export function TabName({ space, peer }: { readonly space: Space; readonly peer: PeerId }) {
  return (
    <b style={{ color: peerColour(peer) }}>
      {peer === space.ring.id ? 'this tab' : peerName(peer)}
    </b>
  );
}
