import type { Locator, Page } from 'playwright-core';

export function button(within: Page | Locator, name: string): Locator {
  return within.getByRole('button', { name, exact: true });
}
