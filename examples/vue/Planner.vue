<script setup>
import { useClient, useLive } from 'tabring/vue';
import { computed, onErrorCaptured, ref } from 'vue';
import { NETWORK, openDb } from './db.js';
import Team from './Team.vue';

const address = new URLSearchParams(location.search).get('address');
const { client, user, error } = useClient(address && { ...NETWORK, address });
const db = computed(() => client.value && openDb(client.value));
const { value: teams } = useLive(client, tx => db.value.teams.in(tx).where({}).all());

const chosenId = ref();
const name = ref('');
const problem = ref('');
const team = computed(
  () => teams.value?.find(({ id }) => id === chosenId.value) ?? teams.value?.[0],
);
onErrorCaptured(thrown => void (problem.value = thrown.message));

async function createTeam() {
  const label = name.value;
  name.value = '';
  try {
    const { id } = await client.value.groups.create({ label });
    await db.value.teams.insert({ id, name: label });
    chosenId.value = id;
  } catch (thrown) {
    name.value = label;
    problem.value = thrown.message;
  }
}
</script>

<template>
  <h1>Shift planner</h1>
  <p v-if="!address">Open an invitation link, or <a href="./office.html">the office</a>.</p>
  <p v-else-if="!client" role="status">{{ error?.message ?? 'Connecting…' }}</p>
  <template v-else>
    <ring-invitation .client="client" />
    <ring-outbox v-if="user.id" .client="client" />
    <p v-if="problem" role="alert">{{ problem }} <button @click="problem = ''">Dismiss</button></p>
    <label v-if="teams?.length > 1">
      Team
      <select :value="team.id" @change="chosenId = $event.target.value">
        <option v-for="{ id, name } in teams" :key="id" :value="id">{{ name }}</option>
      </select>
    </label>
    <Team v-if="team" :key="team.id" :client :db :user :team />
    <p v-else-if="user.id && teams">You are in no team yet.</p>
    <form v-if="user.level !== 'visitor'" @submit.prevent="createTeam">
      <label>New team <input v-model.trim="name" maxlength="80" pattern=".*\S.*" required /></label>
      <button>Create team</button>
    </form>
  </template>
</template>
