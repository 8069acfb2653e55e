import { useEffect, useState, type FormEvent } from 'react';
import { refTo, type Space } from 'tabring/objects';
import { useObject } from 'tabring/react';
import { endSuddenly } from '../frame/sudden-end.ts';
import { euros, inWords } from '../frame/words.ts';
import { BUDGET, GRANT_CENTS } from './budget.ts';
import { DESK_NAMES, DeskView, TabName, type OfficeProps } from './desk-view.tsx';
import { deskOf, STAGES } from './desk.ts';
import { CENTS_MAX, PURPOSE_LENGTH_MAX, REGISTER } from './office.ts';
import { Voucher } from './voucher.ts';

/** At most so many messages of the last payment leave a tab that is killed. */
const LAST_MESSAGE_COUNT_MAX = 8;

/** `opening` settles when the desks have their hosts. */
export function OfficeView({ space, opening }: { space: Space; opening: Promise<void> }) {
  const [problem, setProblem] = useState('');
  const run = (action: Promise<unknown>): void => {
    setProblem('');
    action.catch((error: unknown) => setProblem(inWords(error)));
  };
  useEffect(() => run(opening), [opening]);
  return (
    <>
      <div className="top">
        <NewVoucher {...{ space, run }} />
        <BudgetView {...{ space, run }} />
      </div>
      {problem && <p role="alert">{problem}</p>}
      <div className="desks">
        {STAGES.map(stage => (
          <DeskView key={stage} {...{ space, run, stage }} />
        ))}
      </div>
      <p className="hint">Each further tab takes over a desk, and the vouchers follow.</p>
      <div className="bottom">
        <Finder space={space} />
        <div>
          <button className="button kill" onClick={() => run(killInPayment(space))}>
            Kill this tab mid-payment
          </button>
          <p className="hint">
            Approves a new voucher, and stops the tab while it pays. Open another tab first, and
            watch there: the voucher is paid once, or still waits.
          </p>
        </div>
      </div>
    </>
  );
}

function NewVoucher({ space, run }: OfficeProps) {
  const [purpose, setPurpose] = useState('Train ticket');
  const [amount, setAmount] = useState('42');
  const onSubmit = (event: FormEvent): void => {
    event.preventDefault();
    run(space.get(REGISTER).issue(purpose.trim(), Math.round(100 * Number(amount))));
  };
  return (
    <form aria-label="New voucher" onSubmit={onSubmit}>
      <label className="wide">
        Purpose
        <input
          required
          pattern=".*\S.*"
          maxLength={PURPOSE_LENGTH_MAX}
          value={purpose}
          onChange={event => setPurpose(event.target.value)}
        />
      </label>
      <label>
        Euros
        <input
          required
          type="number"
          min="0.01"
          max={CENTS_MAX / 100}
          step="0.01"
          value={amount}
          onChange={event => setAmount(event.target.value)}
        />
      </label>
      <button className="button">New voucher</button>
    </form>
  );
}

function BudgetView({ space, run }: OfficeProps) {
  const { state } = useObject(space, BUDGET);
  const figures = {
    Budget: state?.freeCents,
    Approved: state?.reservedCents,
    Paid: state?.paidCents,
  };
  return (
    <div className="budget">
      <dl>
        {Object.entries(figures).map(([name, cents]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{cents === undefined ? '…' : euros(cents)}</dd>
          </div>
        ))}
      </dl>
      <button className="button quiet" onClick={() => run(space.get(BUDGET).grant())}>
        Add {euros(GRANT_CENTS)}
      </button>
    </div>
  );
}

/** The number is all that it needs to find a voucher, and to follow it from tab to tab. */
function Finder({ space }: { readonly space: Space }) {
  const [number, setNumber] = useState('');
  const { state, view } = useObject(space, number ? refTo(Voucher, number) : null);
  return (
    <div className="finder">
      <label>
        Find voucher No.
        <input
          inputMode="numeric"
          maxLength={9}
          value={number}
          onChange={event => setNumber(event.target.value.replace(/^0+|\D/g, ''))}
        />
      </label>
      <p role="status">
        {state?.stage === null && `There is no voucher ${number}.`}
        {state?.stage && `${state.purpose}, ${euros(state.cents)}: ${DESK_NAMES[state.stage]}`}
        {state?.stage && view?.host && (
          <>
            , in <TabName space={space} peer={view.host} />
          </>
        )}
      </p>
    </div>
  );
}

/** Hosts an approved voucher here, and kills the tab while it commits the payment. */
async function killInPayment(space: Space): Promise<void> {
  const voucher = space.get(await space.get(REGISTER).issue('Last taxi', 1_900));
  await voucher.submit();
  await voucher.approve();
  await space.move(deskOf('payment'), space.ring.id);
  await space.move(voucher, space.ring.id);
  endSuddenly(1 + Math.floor(Math.random() * LAST_MESSAGE_COUNT_MAX));
  await voucher.pay();
}
