// Round values for the axes of a chart.

/** The most intervals between the lines of a value axis. */
const INTERVALS_MAX = 4;

const MINUTE_MS = 60_000;
const TIME_STEPS_MS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map((minutes) => minutes * MINUTE_MS);

/**
 * @typedef {object} Unit
 * @property {(value: number) => string} format
 * @property {(least: number) => number} roundUp Returns the next round step of an axis.
 */

/** The next of 1, 2, 5, 10, … @param {number} least */
export function nextDecimal(least) {
  const power = 10 ** Math.floor(Math.log10(least));
  return power * ([1, 2, 5].find((step) => step * power >= least) ?? 10);
}

/** The next power of two, because 50,000,000 bytes are 47.7 MiB. @param {number} least */
export const nextBinary = (least) => 2 ** Math.ceil(Math.log2(least));

/** The values of the grid lines, from zero to at least `highest`. @param {number} highest @param {Unit} unit */
export function valueTicks(highest, unit) {
  const step = unit.roundUp((highest || 1) / INTERVALS_MAX);
  const intervals = Math.max(1, Math.ceil(highest / step));
  return Array.from({ length: intervals + 1 }, (_, index) => index * step);
}

/** Round local times in a range. @param {number} fromMs @param {number} toMs @param {number} countMax */
export function timeTicks(fromMs, toMs, countMax) {
  const stepMs = TIME_STEPS_MS.find((it) => (toMs - fromMs) / it <= countMax) ?? toMs - fromMs;
  const zoneMs = new Date(toMs).getTimezoneOffset() * MINUTE_MS;

  const ticks = [];
  for (let time = Math.ceil((fromMs - zoneMs) / stepMs) * stepMs + zoneMs; time <= toMs; time += stepMs) {
    ticks.push(time);
  }
  return ticks;
}
