<script setup>
import { Tabring } from 'tabring';
import { ref } from 'vue';
import { NETWORK } from './db.js';
import { servePlanner } from './rules.js';

const secret = ref('');
const link = ref('');
const isOpening = ref(false);
const problem = ref('');
let gateway;

async function open() {
  isOpening.value = true;
  gateway ??= await servePlanner(await Tabring.join({ ...NETWORK, secret: secret.value }));
  const { address } = await gateway.create();
  const invitation = await gateway.invite({ level: 'reader' });
  link.value = new URL(`./?address=${address}#invitation=${invitation.secret}`, location.href).href;
}

function submit() {
  problem.value = '';
  open()
    .catch(error => (problem.value = error.message))
    .finally(() => (isOpening.value = false));
}
</script>

<template>
  <h1>Office</h1>
  <p>
    This tab keeps the data and checks the rules. While it is closed, changes wait on each device.
  </p>
  <form @submit.prevent="isOpening || submit()">
    <label v-if="!link">
      Secret of the network, 16 characters or more
      <input v-model="secret" type="password" minlength="16" required />
    </label>
    <button :aria-disabled="isOpening">
      {{ link ? 'Invite another planner' : 'Open the office' }}
    </button>
  </form>
  <p v-if="problem" role="alert">{{ problem }}</p>
  <label v-if="link">
    Link for one planner, who can create teams
    <input :value="link" readonly @focus="$event.target.select()" />
  </label>
</template>
