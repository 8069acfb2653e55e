import { defineConfig } from '@playwright/test';

export default defineConfig({
  timeout: 120_000,
  expect: { timeout: 60_000 },
  webServer: { command: 'vite build && vite preview --port 4175 --strictPort', port: 4175 },
  use: { launchOptions: { executablePath: process.env.CHROME_PATH } },
});
