import vue from '@vitejs/plugin-vue';
import { defineConfig } from 'vite';

const isCustomElement = tag => tag.startsWith('ring-');

export default defineConfig({
  plugins: [vue({ template: { compilerOptions: { isCustomElement } } })],
  server: { proxy: { '/signaling': { target: 'http://127.0.0.1:9000', ws: true } } },
  build: { rolldownOptions: { input: ['index.html', 'office.html'] } },
});
