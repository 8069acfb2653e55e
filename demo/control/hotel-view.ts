import { html, LitElement, nothing, svg, type TemplateResult } from 'lit';
import { Hotel, manage, type HotelRemedy, type JournalEntry } from 'tabring/management';
import { Simulation } from 'tabring/simulation';

const DURATION_MS = 420_000;
const STEP_MS = 2_000;
const WIDTH = 420;
const HEIGHT = 150;
const COLDEST = 10;
const WARMEST = 25;

interface Run {
  readonly hotel: Hotel;
  readonly moments: readonly Pick<Hotel, 'fire' | 'cooling' | 'atGuest'>[];
  readonly decisions: readonly JournalEntry[];
}

/** Runs the real loops on a simulated tab, so that seven minutes pass in a moment. */
function simulate(remedy: HotelRemedy, hasRules: boolean): Promise<Run> {
  const simulation = new Simulation({ seed: 1, slotCount: 16 });
  return simulation.drive(async () => {
    const ring = await simulation.join({ network: 'hotel' });
    const unsafeWithoutRules = hasRules ? [] : (['ownership', 'watchdog'] as const);
    const manager = manage(ring, { builtIns: false, unsafeWithoutRules });
    const hotel = new Hotel(manager, remedy);
    const moments: Run['moments'][number][] = [];
    const decisions: JournalEntry[] = [];
    manager.on('decision', entry => {
      if (entry.loop === 'guest') decisions.push(entry);
    });
    for (let atMs = 0; atMs <= DURATION_MS; atMs += STEP_MS) {
      moments.push({ fire: hotel.fire, cooling: hotel.cooling, atGuest: hotel.atGuest });
      await simulation.sleep(STEP_MS);
    }
    return { hotel, moments, decisions };
  });
}

/** The hotel fire, with the convergence rules on and off. */
export class HotelView extends LitElement {
  #remedy: HotelRemedy = 'fire';
  #hasRules = false;
  #run: Run | undefined;

  protected override createRenderRoot(): HTMLElement {
    return this;
  }

  protected override firstUpdated(): void {
    void this.#simulate();
  }

  protected override render(): TemplateResult {
    const onChange = ({ currentTarget }: Event): void => {
      const form = new FormData(currentTarget as HTMLFormElement);
      this.#hasRules = form.has('rules');
      this.#remedy = form.has('asks') ? 'thermostat' : 'fire';
      void this.#simulate();
    };
    return html`<form @change=${onChange}>
        <label class="switch">
          <input name="rules" type="checkbox" role="switch" /><span>Convergence rules</span>
        </label>
        <label class="switch">
          <input name="asks" type="checkbox" role="switch" />
          <span>The guest sets the thermostat</span>
        </label>
      </form>
      ${this.#run ? renderChart(this.#run) : nothing}
      <p id="hotel-outcome" role="status">${this.#run ? outcomeOf(this.#run) : nothing}</p>`;
  }

  async #simulate(): Promise<void> {
    const remedy = this.#remedy;
    const hasRules = this.#hasRules;
    const run = await simulate(remedy, hasRules);
    if (remedy === this.#remedy && hasRules === this.#hasRules) this.#run = run;
    this.requestUpdate();
  }
}

function renderChart({ hotel, moments }: Run): TemplateResult {
  const y = (share: number): number => 4 + (1 - share) * (HEIGHT - 8);
  const warmth = (degrees: number): number => (degrees - COLDEST) / (WARMEST - COLDEST);
  const line = (name: string, shareOf: (moment: Run['moments'][number]) => number): unknown => {
    const points = moments.map(
      (each, at) => `${(at * STEP_MS * WIDTH) / DURATION_MS},${y(shareOf(each))}`,
    );
    return svg`<polyline class=${name} points=${points.join(' ')} />`;
  };
  const top = y(warmth(hotel.comfort.max));
  return html`<svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none" aria-hidden="true">
      <rect y=${top} width=${WIDTH} height=${y(warmth(hotel.comfort.min)) - top} />
      ${line('cooling', ({ cooling }) => cooling / hotel.coolingMax)}
      ${line('fire', ({ fire }) => fire / hotel.fireMax)}
      ${line('guest', ({ atGuest }) => warmth(atGuest))}
    </svg>
    <ul class="legend">
      <li class="guest">the guest's temperature</li>
      <li class="fire">fire</li>
      <li class="cooling">cooling</li>
      <li class="comfort">comfortable</li>
    </ul>`;
}

function outcomeOf({ hotel, decisions }: Run): string {
  const { fire, cooling, atGuest } = hotel;
  const stepCount = decisions.findIndex(({ kind }) => kind === 'suspension');
  if (stepCount >= 0) {
    return `After ${stepCount} logs the guest's loop is ${decisions[stepCount]?.text}. It tries again later, and then pauses twice as long.`;
  }
  if (atGuest >= hotel.comfort.min) {
    return `The guest moves the thermostat's goal in ${decisions.length} steps, and is comfortable at ${atGuest} °C.`;
  }
  return `After seven minutes the fire is at ${fire} of ${hotel.fireMax} and the cooling at ${cooling} of ${hotel.coolingMax}. The guest has ${atGuest} °C.`;
}
