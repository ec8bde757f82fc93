import type { Availability } from "../api/types";
import { percentage } from "../ui/text";
import { duration, moment, now, utcDay } from "../ui/time";

const windowDays = 30;
const daySeconds = 86_400;

/** Returns the height of a day's downtime in percent. The scale is logarithmic, so that seconds show. */
const heightOf = (seconds: number) => 15 + (85 * Math.log1p(seconds)) / Math.log1p(daySeconds);

/** Returns the dates of the window, oldest first. The browser's clock may be behind the cluster's. */
function datesOf({ since, days }: Availability) {
  const last = Math.max(now.value, Date.parse(days.at(-1)?.date ?? since));
  return Array.from({ length: windowDays }, (_, i) =>
    new Date(last - (windowDays - 1 - i) * daySeconds * 1000).toISOString().slice(0, 10),
  );
}

/** The availability of an application, with a bar for each day in UTC. */
export function AvailabilityChart({ availability }: { availability: Availability }) {
  const { since, ratio, downSeconds, days } = availability;
  const dates = datesOf(availability);

  function bar(date: string) {
    const down = days.find((d) => d.date === date)?.downSeconds;
    const recorded = date >= since.slice(0, 10);
    const state = down ? `down for ${duration(down)}` : recorded ? "no downtime" : "no record";
    const text = `${utcDay(date)}: ${state}`;
    return (
      <li key={date} class={recorded ? "recorded" : undefined} title={text}>
        <span class="unseen">{text}</span>
        {down ? <span class="downtime" style={{ height: `${heightOf(down)}%` }} /> : null}
      </li>
    );
  }

  return (
    <div class="availability">
      <p>
        <strong>{percentage(ratio)}</strong>{" "}
        <span class="muted">
          {downSeconds > 0 ? `${duration(downSeconds)} of downtime` : "No downtime"} since{" "}
          {moment(since)}
        </span>
      </p>
      <ol aria-label="Days">{dates.map(bar)}</ol>
      <footer>
        <small>{utcDay(dates[0] ?? since)}</small>
        <small>Today (days in UTC)</small>
      </footer>
    </div>
  );
}
