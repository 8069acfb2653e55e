<script setup>
import { useLive } from 'tabring/vue';
import { computed, reactive } from 'vue';
import Shift from './Shift.vue';

const { client, db, user, team } = defineProps(['client', 'db', 'user', 'team']);
const own = { id: `${team.id}/${user.id}`, team: team.id, who: user.id };
const { value: shifts, error } = useLive(client, tx => db.board(tx, team.id));
const { value: names } = useLive(client, tx => db.names.in(tx).where({ team: team.id }).all());
const nameOf = computed(() => {
  const byId = new Map(names.value?.map(({ who, name }) => [who, name]));
  return ({ id }) => byId.get(id);
});

const level = computed(() => user.groups[team.id]);
const draft = reactive({ title: '', day: '', capacity: 2 });
const rename = ({ target }) => db.names.put({ ...own, name: target.elements.name.value });

async function add() {
  const { saved } = db.add({ ...draft, team: team.id });
  draft.title = '';
  await saved;
}
</script>

<template>
  <h2>{{ team.name }}</h2>
  <form @submit.prevent="rename">
    <label
      >Your name
      <input
        name="name"
        :defaultValue="nameOf(user) ?? ''"
        maxlength="80"
        pattern=".*\S.*"
        required
    /></label>
    <button>Save name</button>
  </form>
  <p v-if="error" role="alert">{{ error.message }}</p>
  <p v-else-if="shifts?.length === 0">No shifts are planned yet.</p>
  <div class="shifts">
    <Shift v-for="shift in shifts" :key="shift.id" :client :db :shift :level :me="user.id" />
  </div>
  <form v-if="level === 'admin'" @submit.prevent="add">
    <label
      >Shift <input v-model.trim="draft.title" maxlength="80" pattern=".*\S.*" required
    /></label>
    <label>Day <input v-model="draft.day" type="date" max="9999-12-31" required /></label>
    <label>Places <input v-model="draft.capacity" type="number" min="1" max="99" required /></label>
    <button>Add shift</button>
  </form>
  <details>
    <summary>Members</summary>
    <ring-people .client="client" :group="team.id" .describe="nameOf" />
  </details>
</template>
