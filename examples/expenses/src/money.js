const euros = new Intl.NumberFormat(undefined, { style: 'currency', currency: 'EUR' });
export const format = cents => euros.format(cents / 100);
export const toCents = text => Math.round(Number(text.replace(',', '.')) * 100);

/** Payments that bring every balance to zero. Expenses are split evenly, in whole cents. */
export function debtsOf(people, entries) {
  const sum = test => entries.filter(test).reduce((total, { cents }) => total + cents, 0);
  const spent = sum(({ to }) => !to);
  const balances = people.map((name, index) => {
    const share = Math.floor((spent + index) / people.length); // The shares add up to `spent`.
    return { name, cents: sum(({ from }) => from === name) - sum(({ to }) => to === name) - share };
  });
  const debts = [];
  for (const debtor of balances) {
    for (const creditor of balances) {
      const cents = Math.min(-debtor.cents, creditor.cents);
      if (cents <= 0) continue;
      debts.push({ from: debtor.name, to: creditor.name, cents });
      debtor.cents += cents;
      creditor.cents -= cents;
    }
  }
  return debts;
}
