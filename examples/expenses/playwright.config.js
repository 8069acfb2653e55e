import { defineConfig } from '@playwright/test';

export default defineConfig({
  timeout: 180_000,
  expect: { timeout: 60_000 },
  webServer: { command: 'npm start -- --port 4174', port: 4174, timeout: 120_000 },
  use: {
    launchOptions: { executablePath: process.env.CHROME_PATH },
    locale: 'en-GB',
    viewport: { width: 390, height: 800 },
  },
});
