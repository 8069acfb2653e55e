<script setup>
import { computed, ref } from 'vue';

const { client, db, shift, level, me } = defineProps(['client', 'db', 'shift', 'level', 'me']);
const mine = computed(() => shift.line.find(({ who }) => who === me));
const answer = ref('');

async function toggle() {
  answer.value = '';
  if (mine.value) return db.signups.delete(mine.value.id);
  // Only the commit can tell who was first. The outbox lists a refusal.
  const result = await db.signUp({ team: shift.team, shiftId: shift.id }).committed.catch(() => {});
  answer.value = { place: 'You got a place.', waiting: 'The shift was full.' }[result];
}

async function attach({ target }) {
  const [file] = target.files;
  if (!file) return;
  await db.shifts.update(shift.id, {
    plan: { ...(await client.files.add(file)), name: file.name },
  });
  target.value = '';
}

async function download() {
  const href = URL.createObjectURL(await db.shifts.file(shift.id, 'plan'));
  Object.assign(document.createElement('a'), { href, download: shift.plan.name }).click();
  URL.revokeObjectURL(href);
}

const remove = () =>
  confirm(`Remove ${shift.title} and its sign-ups?`) && db.shifts.delete(shift.id);
</script>

<template>
  <article :aria-label="shift.title">
    <h3>{{ shift.title }}</h3>
    <p>
      <time>{{ shift.day }}</time> · {{ Math.min(shift.line.length, shift.capacity) }} of
      {{ shift.capacity }} taken
    </p>
    <ol>
      <li v-for="({ id, name }, at) in shift.line" :key="id">
        {{ name }} <em v-if="at >= shift.capacity">(waiting)</em>
      </li>
    </ol>
    <p role="status">{{ mine && answer }}</p>
    <p class="buttons">
      <button v-if="level !== 'reader'" @click="toggle">{{ mine ? 'Withdraw' : 'Sign up' }}</button>
      <button v-if="shift.plan" @click="download">Download {{ shift.plan.name }}</button>
      <button v-if="level === 'admin'" @click="remove">Remove</button>
    </p>
    <label v-if="level === 'admin'">Attach a plan <input type="file" @change="attach" /></label>
  </article>
</template>
